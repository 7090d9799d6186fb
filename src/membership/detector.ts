// The failure detector: probes one member per period, has others probe it when it does not answer, and reports who is
// silent (Das, Gupta, Motivala: SWIM, 2002, §3.1), with Lifeguard's awareness of this node's own health.

import { Awareness } from './awareness.js'
import { ProbeOrder } from './probe-order.js'
import type { MembershipContext } from './context.js'

interface DetectorInit extends MembershipContext {
  /** A member has answered a direct or an indirect probe. */
  onAnswer: (id: string) => void
  /** A member has answered neither. */
  onSilence: (id: string) => void
}

/**
 * Fraction of the probe's timeout after which others are asked to probe too: most answers have come by then, and
 * indirect ones need as long again.
 */
const DIRECT_SHARE = 0.4

export class Detector {
  readonly order: ProbeOrder
  readonly awareness = new Awareness()
  readonly #init: DetectorInit
  readonly #probing = new Set<string>()
  #periods = 0

  constructor (init: DetectorInit) {
    this.#init = init
    this.order = new ProbeOrder(init.random)
  }

  start (): void {
    this.#schedulePeriod(this.#init.timing.probeInterval * this.#init.random())
  }

  /** Probes a member now, unless a probe of it is in flight. */
  async probe (id: string): Promise<void> {
    if (this.#probing.has(id)) return
    this.#probing.add(id)
    const { timing, onAnswer, onSilence } = this.#init
    const isHeard = await this.#isHeard(id, timing.probeTimeout * this.awareness.multiplier)
    this.#probing.delete(id)
    if (isHeard) onAnswer(id)
    else onSilence(id)
  }

  #schedulePeriod (ms: number): void {
    const { timers, timing, random, transport } = this.#init
    timers.after(ms, () => {
      // an unhealthy node probes less often
      if (++this.#periods % this.awareness.multiplier === 0) {
        // the connector looks after members that are not connected
        const id = this.order.next(other => transport.isConnected(other))
        if (id !== undefined) void this.probe(id)
      }
      this.#schedulePeriod(timing.probeInterval * (0.9 + 0.2 * random()))
    })
  }

  async #isHeard (id: string, timeout: number): Promise<boolean> {
    const { transport, waits, timing, awake } = this.#init
    const begin = awake.now()
    const direct = transport.ping(id, timeout)
    const late = new Promise<void>(resolve => { waits.after(timeout * DIRECT_SHARE, resolve, direct) })
    const first = await Promise.race([direct, late])
    waits.cancel(direct)
    if (first === true) {
      this.awareness.better()
      return true
    }
    const left = timeout - (awake.now() - begin)
    // others can only show that the network is at fault, which a connection that has just been made rules out
    const count = left <= 0 || !this.order.has(id) || transport.isReaching?.(id) === true ? 0 : timing.indirectProbes
    const helpers = this.order.sample(count, other => other !== id && transport.isConnected(other))
    const asked = helpers.map(via => transport.pingBy(via, id, left))
    // Indirect probes of a member that was only slow add to the load that made it slow. If most answers are late, the
    // probes therefore become rarer and more patient.
    void direct.then(isAnswered => { if (isAnswered) this.awareness.worse() })
    if (await anyOf([direct, ...asked.map(answer => answer.then(heard => heard === 'answers'))])) return true
    const answers = await Promise.all(asked)
    // a healthy node hears at least one of the members that it asks; the rest may have died with the probed member
    if (answers.some(answer => answer !== 'unheard')) this.awareness.better()
    else if (answers.length > 0) this.awareness.worse()
    return false
  }
}

/** Resolves to true as soon as an answer is true, else to false when all have come. None of them rejects. */
function anyOf (answers: ReadonlyArray<Promise<boolean>>): Promise<boolean> {
  return new Promise(resolve => {
    let left = answers.length
    for (const answer of answers) {
      void answer.then(isTrue => {
        left--
        if (isTrue || left === 0) resolve(isTrue)
      })
    }
  })
}
