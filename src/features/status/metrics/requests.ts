import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { Counter, Histogram, type MetricValueWithName, type Registry } from '@prometheus-io/client'

/** Upper bounds of the buckets of durations, in seconds. */
const BUCKETS_SECONDS = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 10]

const DURATION = 'skerry_http_request_duration_seconds'
const HELP = 'From the head of a request to the end of its answer.'

type Label = 'method' | 'route'

/** The label of requests that match no route. */
const NO_ROUTE = 'none'

const FIGURES = Symbol('figures')

/**
 * Counts HTTP requests and their durations. It uses plain counters until a scrape, because the library's lookup of
 * labels and buckets would slow down every request.
 */
export class RequestFigures {
  readonly #requests: Counter<Label | 'status'>
  readonly #durations: Durations
  readonly #routes = new Map<string, RouteFigures>()

  constructor(registry: Registry) {
    const registers = [registry]
    this.#requests = new Counter({
      name: 'skerry_http_requests_total',
      help: 'Answers, by route and status.',
      labelNames: ['method', 'route', 'status'],
      registers,
      collect: () => {
        for (const [route, figures] of this.#routes) figures.flush(route, this.#requests)
      },
    })
    this.#durations = new Durations(registry, this.#routes)
  }

  /** Adds a hook that attaches the route's metrics to each request. That is cheaper than a route look-up. */
  follow(app: FastifyInstance): void {
    app.addHook('onRoute', (route) => {
      const figures = this.#figuresOf(route.url)
      const attach = ({ raw }: FastifyRequest, _reply: FastifyReply, done: () => void): void => {
        raw[FIGURES] = figures
        done()
      }
      route.onRequest = [attach, ...[route.onRequest ?? []].flat()]
    })
  }

  /** Attributes a rejected request to its route's metrics. Needed when a request fails before the route's hooks. */
  refused({ raw, routeOptions }: FastifyRequest): void {
    raw[FIGURES] ??= this.#figuresOf(routeOptions.url ?? NO_ROUTE)
  }

  /** Counts a sent response. */
  answered(request: IncomingMessage, { statusCode }: ServerResponse, elapsedMs: number): void {
    const figures = request[FIGURES] ?? this.#figuresOf(NO_ROUTE)
    figures.answered(request.method!, statusCode, elapsedMs)
  }

  /** Gets or creates a route's request metrics. `route` is the route's pattern, never the requested path. */
  #figuresOf(route: string): RouteFigures {
    let figures = this.#routes.get(route)
    if (figures === undefined) this.#routes.set(route, (figures = new RouteFigures()))
    return figures
  }
}

/** The request counts and durations of one route, by HTTP method. */
class RouteFigures {
  readonly series = new Map<string, Series>()

  answered(method: string, status: number, elapsedMs: number): void {
    let series = this.series.get(method)
    if (series === undefined) this.series.set(method, (series = new Series()))
    series.observe(status, elapsedMs / 1000)
  }

  /** Adds this route's request counts to the Prometheus counter `requests`, and resets them. */
  flush(route: string, requests: Counter<Label | 'status'>): void {
    for (const [method, { statuses }] of this.series) {
      for (const [status, count] of statuses) {
        requests.inc({ method, route, status: String(status) }, count)
      }
      statuses.clear()
    }
  }
}

class Durations extends Histogram<Label> {
  readonly #routes: ReadonlyMap<string, RouteFigures>

  constructor(registry: Registry, routes: ReadonlyMap<string, RouteFigures>) {
    const registers = [registry]
    super({ name: DURATION, help: HELP, labelNames: ['method', 'route'], buckets: [], registers })
    this.#routes = routes
  }

  /** Returns the request duration histogram for a scrape. Overrides a method that the library's typings omit. */
  async getForPromString() {
    const values = [...this.#routes].flatMap(([route, figures]) =>
      [...figures.series].flatMap(([method, series]) => series.values({ method, route })),
    )
    return { name: DURATION, help: HELP, type: 'histogram', aggregator: 'sum', values }
  }

  override reset(): void {
    super.reset()
    // The constructor of Histogram calls it too.
    if (!(#routes in this)) return
    for (const { series } of this.#routes.values()) for (const each of series.values()) each.reset()
  }
}

/** The statuses and durations of one route and method. */
class Series {
  /** Responses by status since the last scrape. */
  readonly statuses = new Map<number, number>()
  /** Counts per bucket, not cumulative; the last bucket has no upper bound. */
  readonly #counts = new Array<number>(BUCKETS_SECONDS.length + 1).fill(0)
  #sum = 0

  observe(status: number, seconds: number): void {
    this.statuses.set(status, (this.statuses.get(status) ?? 0) + 1)
    let at = 0
    while (at < BUCKETS_SECONDS.length && seconds > BUCKETS_SECONDS[at]!) at++
    this.#counts[at]!++
    this.#sum += seconds
  }

  reset(): void {
    this.#counts.fill(0)
    this.#sum = 0
  }

  values(labels: Readonly<Record<Label, string>>): MetricValueWithName<Label | 'le'>[] {
    let count = 0
    const buckets = this.#counts.map((more, at) => {
      const le = BUCKETS_SECONDS[at] ?? '+Inf'
      return { metricName: `${DURATION}_bucket`, labels: { le, ...labels }, value: (count += more) }
    })
    return [
      ...buckets,
      { metricName: `${DURATION}_sum`, labels, value: this.#sum },
      { metricName: `${DURATION}_count`, labels, value: count },
    ]
  }
}

declare module 'node:http' {
  interface IncomingMessage {
    /** The counters of the request's route; undefined until it is routed. */
    [FIGURES]?: RouteFigures
  }
}
