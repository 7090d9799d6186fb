// Most errors of a simulation are meant to happen, and their stacks take a fifth of its time.

/** Runs `work` with errors that have no stack, unless it is traced for somebody to read. */
export async function withoutStacks (isTraced: boolean, work: () => Promise<void>): Promise<void> {
  const { stackTraceLimit } = Error
  if (!isTraced) Error.stackTraceLimit = 0
  try {
    await work()
  } finally {
    Error.stackTraceLimit = stackTraceLimit
  }
}
