// The reporter of `npm test`. It prints the failures, the reasons for skipped tests, the SLOWEST slowest files, and the
// totals.

const { reporters: { Base } } = require('mocha')

const REASON = /\[left out: (.+?)\]/
/** Seconds after the last test. */
const ENDS_WITHIN = 60
const SLOWEST_SHOWN = Number(process.env.SLOWEST ?? 0)

module.exports = class ShortReporter extends Base {
  constructor (runner, options) {
    super(runner, options)
    const leftOut = new Map()
    const isTerminal = process.stdout.isTTY
    const msByFile = new Map()
    let done = 0
    // files count when they are done, and the longest come first
    const begun = Date.now()
    const count = () => { process.stdout.write(`\r${done} tests after ${Math.round((Date.now() - begun) / 1_000)} s`) }
    if (isTerminal) setInterval(count, 1_000).unref()
    runner.on('pending', test => {
      const reason = REASON.exec(test.fullTitle())?.[1] ?? `no reason given: ${test.fullTitle()}`
      leftOut.set(reason, (leftOut.get(reason) ?? 0) + 1)
    })
    runner.on('fail', test => { console.log(`${isTerminal ? '\r\x1b[K' : ''}failed: ${test.fullTitle()}`) })
    runner.on('test end', () => { done++ })
    for (const event of ['test end', 'hook end']) {
      runner.on(event, ({ file, duration = 0 }) => {
        if (file !== undefined) msByFile.set(file, (msByFile.get(file) ?? 0) + duration)
      })
    }
    runner.once('end', () => {
      if (isTerminal) process.stdout.write('\r\x1b[K')
      const { passes, failures, pending, duration } = this.stats
      if (failures > 0) Base.list(this.failures)
      for (const [reason, count] of leftOut) console.log(`${count} left out: ${reason}`)
      for (const [file, ms] of [...msByFile].sort((a, b) => b[1] - a[1]).slice(0, SLOWEST_SHOWN)) {
        console.log(`${String(Math.round(ms / 1_000)).padStart(5)} s  ${file.replace(/.*\/test\//, '')}`)
      }
      console.log(`${passes} passed, ${failures} failed, ${pending} left out, in ${Math.round(duration / 1_000)} s`)
      setTimeout(() => {
        console.log(
          `failed: the process runs ${ENDS_WITHIN} s after its last test, ` +
            `held by ${process.getActiveResourcesInfo().join(', ')}`
        )
        // mocha would put its own exit code in place of ours
        process.kill(process.pid, 'SIGKILL')
      }, ENDS_WITHIN * 1_000).unref()
    })
  }
}
