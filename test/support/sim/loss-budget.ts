// A value may be missing if faults overlap, or if its key is written while its owner is frozen and declared dead. So no
// single run fails for that, but many runs do if it becomes common.

/** The share of the checked reads that may miss a value, or have its loss noted. */
const BUDGET = 0.005
/** What one unlucky run may lose, so that a few runs can be judged too. */
const ALLOWANCE = 50

/** @param counts - summed over runs @returns what is wrong, if anything */
export function checkLossBudget ({ losses = 0, checkedReads = 0 }: Record<string, number>): string | undefined {
  const most = Math.floor(ALLOWANCE + BUDGET * checkedReads)
  return losses <= most ? undefined : `${losses} losses in ${checkedReads} reads, expected at most ${most}`
}
