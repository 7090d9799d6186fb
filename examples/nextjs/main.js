// Two instances of the site, and a small proxy that sends requests to each in turn.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import { createInterface } from 'node:readline'
import { setTimeout } from 'node:timers/promises'

/** Resolves when it listens on a free port. */
function startInstance () {
  return new Promise((resolve, reject) => {
    const env = { GROUPCACHE_DISCOVERY: 'host', ...process.env }
    const child = spawn(
      process.execPath,
      ['node_modules/next/dist/bin/next', 'start', '--hostname', '127.0.0.1', '--port', '0'],
      { env, stdio: ['ignore', 'pipe', 'inherit'] }
    )
    child.once('exit', () => { reject(new Error('next start has ended: was the site built?')) })
    createInterface({ input: child.stdout }).on('line', line => {
      const [, port] = /http:\/\/127\.0\.0\.1:(\d+)/.exec(line) ?? []
      if (port !== undefined) resolve({ child, port: Number(port) })
    })
  })
}

const instances = await Promise.all([startInstance(), startInstance()])
let turn = 0

const proxy = createServer((incoming, response) => {
  const { port } = instances[turn++ % instances.length]
  const { method, url: path, headers } = incoming
  const outgoing = request({ host: '127.0.0.1', port, method, path, headers }, answer => {
    response.writeHead(answer.statusCode, answer.headers)
    answer.pipe(response)
  })
  outgoing.on('error', () => { response.writeHead(502).end() })
  incoming.pipe(outgoing)
})
proxy.listen(process.argv.includes('--serve') ? 3000 : 0, '127.0.0.1')
await once(proxy, 'listening')
const url = `http://127.0.0.1:${proxy.address().port}`

async function end () {
  proxy.close()
  proxy.closeAllConnections()
  for (const { child } of instances) child.kill('SIGTERM')
  await Promise.all(instances.map(({ child }) => child.exitCode === null && once(child, 'exit')))
}

async function page () {
  const html = await (await fetch(url)).text()
  return /Rendered by [^<]*/.exec(html)[0]
}

if (process.argv.includes('--serve')) {
  console.log(`${url} has two instances behind it`)
  // npm forwards a signal that the terminal has already sent
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, end)
} else {
  // the proxy alternates between the instances
  const show = async when => {
    const [one, other] = [await page(), await page()]
    console.log(`${when}: ${one}; the other instance has ${one === other ? 'the same page' : other}`)
  }
  await show('built')
  const built = await page()
  await fetch(`${url}/revalidate`, { method: 'POST', redirect: 'manual' })
  // Next.js responds before it revalidates
  while ([await page(), await page()].includes(built)) await setTimeout(10)
  await show('revalidated')
  const paths = ['/rate', '/rate', '/api/rate', '/api/rate']
  const rates = new Set()
  for (const path of paths) rates.add(/EUR \d\.\d+/.exec(await (await fetch(url + path)).text())[0])
  console.log(`memoized: a page and a route in two instances show ${rates.size} exchange rate`)
  await end()
}
