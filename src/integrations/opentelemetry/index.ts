/**
 * Traces of gets, loads, requests between members and removals, as spans of OpenTelemetry. A get of another member's
 * key is one trace over both processes: the context travels with the request, and what a loader traces is part of its
 * load.
 *
 * ```ts
 * import { traceGroupcache } from 'groupcache/opentelemetry'
 *
 * const end = traceGroupcache()
 * ```
 *
 * @packageDocumentation
 */

import { ROOT_CONTEXT, SpanKind, propagation, trace, SpanStatusCode, context } from '@opentelemetry/api'
import { GET, GET_MANY, LOAD, REMOVE, RPC, SERVE, WITHIN } from '../../observability/tracing.js'
import type { TracerProvider, Context, Span, Tracer } from '@opentelemetry/api'
import type { TraceChannels, Within } from '../../observability/tracing.js'

export interface TraceInit {
  /** @default the global tracer provider */
  tracerProvider?: TracerProvider | undefined
  /**
   * Whether spans show keys, as `groupcache.key` and in the messages of errors. Keys may hold data that must not be in
   * traces.
   * @default false
   */
  keys?: boolean | undefined
}

type Attributes = Record<string, string | number | boolean>

/**
 * Traces all nodes of this process from now on. Needs a registered SDK of OpenTelemetry, with a propagator of the W3C
 * trace context, which is the default one.
 *
 * @returns a function that stops the tracing
 */
export function traceGroupcache ({ tracerProvider, keys = false }: TraceInit = {}): () => void {
  const tracer = (tracerProvider ?? trace.getTracerProvider()).getTracer('groupcache')
  const of = ({ group, key }: { group: string, key?: string }): Attributes =>
    keys && key !== undefined ? { 'groupcache.group': group, 'groupcache.key': key } : { 'groupcache.group': group }
  const ofMany = ({ group, keys: all }: { group: string, keys?: readonly string[] }): Attributes =>
    all === undefined ? { 'groupcache.group': group } : { 'groupcache.group': group, 'groupcache.keys': all.length }
  const ends = [
    makeSpans({
      channel: GET,
      tracer,
      name: 'groupcache.get',
      kind: SpanKind.INTERNAL,
      attributes: of,
      atEnd: ({ from }): Attributes => from === undefined ? {} : { 'groupcache.from': from },
      showsErrors: keys,
      isRun: true
    }),
    makeSpans({
      channel: GET_MANY,
      tracer,
      name: 'groupcache.getMany',
      kind: SpanKind.INTERNAL,
      attributes: ofMany,
      showsErrors: keys,
      isRun: true
    }),
    makeSpans({
      channel: LOAD,
      tracer,
      name: 'groupcache.load',
      kind: SpanKind.INTERNAL,
      attributes: load => ({ ...of(load), 'groupcache.owner': load.isOwner }),
      showsErrors: keys,
      isRun: true
    }),
    makeSpans({
      channel: REMOVE,
      tracer,
      name: 'groupcache.remove',
      kind: SpanKind.INTERNAL,
      attributes: removal => ({ ...ofMany(removal), 'groupcache.kind': removal.kind }),
      showsErrors: keys,
      isRun: true
    }),
    makeSpans({
      channel: RPC,
      tracer,
      name: 'groupcache.rpc',
      kind: SpanKind.CLIENT,
      attributes: request => ({ ...of(request), 'groupcache.peer': request.peer, 'groupcache.ask': request.ask }),
      onStart: ({ carrier }, context) => { propagation.inject(context, carrier) },
      showsErrors: keys,
      isRun: false
    }),
    makeSpans({
      channel: SERVE,
      tracer,
      name: 'groupcache.serve',
      kind: SpanKind.SERVER,
      attributes: request => ({ ...of(request), 'groupcache.peer': request.peer, 'groupcache.ask': request.ask }),
      // the active context here belongs to the stream's data event, not to a request
      parent: ({ carrier }) => propagation.extract(ROOT_CONTEXT, carrier),
      showsErrors: keys,
      isRun: true
    })
  ]
  return () => { for (const end of ends) end() }
}

/** A channel's message: the same object from the start to the end of some work, with the error if the work failed. */
interface Traced { readonly error?: unknown }

interface SpansInit<T extends object> {
  channel: TraceChannels<T>
  tracer: Tracer
  name: string
  kind: SpanKind
  attributes: (trace: T) => Record<string, string | number | boolean>
  /** The parent context of the span. Default: the active context. */
  parent?: (trace: T) => Context
  /** Called when the span has begun, with a context in which it is active. */
  onStart?: (trace: T, context: Context) => void
  /** Attributes that are known at the end. */
  atEnd?: (trace: T) => Record<string, string | number | boolean>
  /** Whether a span records an error's message and stack besides its name: messages may contain keys. */
  showsErrors: boolean
  /** Whether the span is active while the work runs. */
  isRun: boolean
}

/**
 * Makes a span for each start that `channel` reports, and ends it with that work.
 * @returns a function that stops making spans
 */
function makeSpans<T extends object> ({
  channel,
  tracer,
  name,
  kind,
  attributes,
  parent = () => context.active(),
  onStart,
  atEnd,
  showsErrors,
  isRun
}: SpansInit<T>): () => void {
  const spans = new WeakMap<T, Span>()
  const begin = (message: T & Within): void => {
    const within = parent(message)
    const span = tracer.startSpan(name, { kind, attributes: attributes(message) }, within)
    spans.set(message, span)
    const active = trace.setSpan(within, span)
    onStart?.(message, active)
    if (isRun) message[WITHIN] = work => context.with(active, work)
  }
  const asyncEnd = (message: T): void => {
    const span = spans.get(message)
    if (span === undefined) return
    spans.delete(message)
    if (atEnd !== undefined) span.setAttributes(atEnd(message))
    const { error } = message as Traced
    if (error !== undefined) {
      // loaders may throw anything, but what reaches a channel is an error of ours
      const name = error instanceof Error ? error.name : '_OTHER'
      span.setAttribute('error.type', name)
      span.recordException(showsErrors && error instanceof Error ? error : { name })
      span.setStatus({ code: SpanStatusCode.ERROR, message: name })
    }
    span.end()
  }
  const onBegin = (message: unknown): void => { begin(message as T) }
  const onEnd = (message: unknown): void => { asyncEnd(message as T) }
  channel.start.subscribe(onBegin)
  channel.asyncEnd.subscribe(onEnd)
  return () => {
    channel.start.unsubscribe(onBegin)
    channel.asyncEnd.unsubscribe(onEnd)
  }
}
