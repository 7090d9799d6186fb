// Sets two things directly in prom-client, which libp2p's Prometheus metrics use, because libp2p's interface cannot
// express them: help texts with spaces, and how the gauges of several workers of node:cluster are combined. Other
// implementations are left as they are.

import type { Metrics } from '@libp2p/interface'
import type { Metric, Registry } from 'prom-client'

/** Wraps `metrics` so that it records the help text of each registered metric in `helps`. */
export function noting (metrics: Metrics, helps: Map<string, string>): Metrics {
  return new Proxy(metrics, {
    get (target, property) {
      const member = Reflect.get(target, property) as unknown
      if (typeof member !== 'function') return member
      return (name: string, options?: { help?: string }): unknown => {
        if (options?.help !== undefined) helps.set(name, options.help)
        return member.call(target, name, options) as unknown
      }
    }
  })
}

/** @param one - any of our metrics @param aggregators - by name, for gauges that are not to be added up */
export function tellPrometheus (
  one: object,
  helps: ReadonlyMap<string, string>,
  aggregators: Readonly<Record<string, 'max' | 'first'>>
): void {
  const holder = Object.values(one).find((value): value is Metric & { registers: Registry[] } =>
    Array.isArray((value as Partial<{ registers: unknown }> | null)?.registers)
  )
  for (const registry of holder?.registers ?? []) {
    for (const [name, help] of helps) {
      Object.assign(registry.getSingleMetric(name) ?? {}, {
        help,
        ...(name in aggregators ? { aggregator: aggregators[name] } : {})
      })
    }
  }
}
