// A service that starts an agent, and answers requests with a memoized function that has no options. Every agent sends
// to the test's own server, or has no transport, and none asks a cloud for its metadata.

const { AsyncLocalStorage } = require('node:async_hooks')
const { once } = require('node:events')
const { text } = require('node:stream/consumers')

const [name, collector] = process.argv.slice(2)
const { hostname, port } = new URL(collector)

function startSentry (options) {
  const Sentry = require('@sentry/node')
  const transport = () => ({ send: async () => ({}), flush: async () => true })
  Sentry.init({ dsn: `http://key@${hostname}:${port}/1`, transport, tracesSampleRate: 1, ...options })
  return work => Sentry.startSpan({ name: 'work' }, () => Sentry.getActiveSpan() && work())
}

async function startDatadog (env) {
  Object.assign(process.env, {
    DD_TRACE_AGENT_URL: collector,
    DD_INSTRUMENTATION_TELEMETRY_ENABLED: 'false',
    DD_REMOTE_CONFIGURATION_ENABLED: 'false',
    DD_CRASHTRACKING_ENABLED: 'false',
    DD_RUNTIME_METRICS_ENABLED: 'false',
    DD_TRACE_STARTUP_LOGS: 'false',
    ...env
  })
  const tracer = require('dd-trace').init()
  if (env?.DD_PROFILING_ENABLED && !await tracer.profilerStarted()) throw new Error('the profiler has not started')
  return work => tracer.trace('work', () => tracer.scope().active() && work())
}

/** Each starts its agent, and returns a function that runs work in a span, and only if there is one. */
const AGENTS = {
  OpenTelemetry () {
    const { context, createContextKey } = require('@opentelemetry/api')
    const { AsyncLocalStorageContextManager } = require('@opentelemetry/context-async-hooks')
    context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
    return work => context.with(context.active().setValue(createContextKey('span'), 1), work)
  },
  Sentry: () => startSentry(),
  'Sentry with OpenTelemetry': () => startSentry({ enableOpenTelemetrySetup: true }),
  'dd-trace': () => startDatadog(),
  'dd-trace with profiling and AppSec': () => startDatadog({
    DD_PROFILING_ENABLED: 'true', DD_TRACE_OTEL_CTX_ENABLED: 'true', DD_APPSEC_ENABLED: 'true', DD_IAST_ENABLED: 'true'
  }),
  newrelic () {
    for (const cloud of ['AWS', 'AZURE', 'AZUREFUNCTION', 'GCP', 'PCF', 'DOCKER', 'KUBERNETES']) {
      process.env[`NEW_RELIC_UTILIZATION_DETECT_${cloud}`] = 'false'
    }
    Object.assign(process.env, {
      // this mode has no collector
      NEW_RELIC_SERVERLESS_MODE_ENABLED: 'true',
      NEW_RELIC_HOST: hostname,
      NEW_RELIC_PORT: port,
      NEW_RELIC_APP_NAME: 'shop',
      NEW_RELIC_LOG_ENABLED: 'false'
    })
    const newrelic = require('newrelic')
    return work => newrelic.startSegment('work', true, () => newrelic.agent.getTransaction() && work())
  },
  'Elastic APM' () {
    const apm = require('elastic-apm-node').start({
      serviceName: 'shop',
      serverUrl: collector,
      disableSend: true,
      centralConfig: false,
      cloudProvider: 'none',
      logLevel: 'off'
    })
    return work => apm.currentTransaction && work()
  }
}

async function main () {
  const inSpan = await AGENTS[name]()
  const { createServer, get } = require('node:http')
  const { createGroupcache } = require('groupcache')
  const cache = await createGroupcache({ listen: [], discovery: [] })
  const tenant = new AsyncLocalStorage()
  let runs = 0
  const price = cache.memoize('price', async () => ++runs)
  const page = cache.memoize('page', async () => price())
  const rows = cache.memoize('rows', async () => tenant.getStore())
  const server = createServer(async ({ url }, response) => {
    const answer = await inSpan(() => Promise.all([price(), page(), tenant.run(url, rows)]))
    response.end(`${answer} ${await price()}`)
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const answers = []
  for (const path of ['/acme', '/bolt']) {
    const [response] = await once(get({ host: '127.0.0.1', port: server.address().port, path }), 'response')
    answers.push(await text(response))
  }
  await cache.stop()
  process.stdout.write(JSON.stringify(answers), () => { process.exit() })
}

main()
