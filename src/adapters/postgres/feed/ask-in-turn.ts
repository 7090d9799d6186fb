// Hedged requests: asks one member after the other, until one of them has a result.

/**
 * @param ask - must not reject. It may call `hedge` to have the next member asked before this one has answered
 * @returns the first result, or undefined when all have answered without one
 */
export function askInTurn<Member, Result> (
  members: readonly Member[],
  ask: (member: Member, index: number, hedge: () => void) => Promise<Result | undefined>
): Promise<Result | undefined> {
  return new Promise(resolve => {
    let asked = 0
    let unanswered = members.length

    function askNext (): void {
      if (unanswered === 0) return resolve(undefined)
      const index = asked++
      if (index >= members.length) return
      void ask(members[index] as Member, index, askNext).then(result => {
        unanswered--
        if (result !== undefined) {
          asked = members.length
          resolve(result)
        }
        askNext()
      })
    }
    askNext()
  })
}
