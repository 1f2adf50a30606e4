import { type Metric, Registry } from 'prom-client'

/** The metrics that 0.6.0 or 0.7.0 lacks, so that a program may have its own under their names. */
const REPLACEABLE =
  /^skerry_(accounts(_limit_ratio|_pending_deletions)?|backup_(age|interval)_seconds|events_consumer_(running|share|(open_)?dead_letters)|quota_(delays_total|limited_users)|watch_memory_ratio)$/

/** A node's registry. A program's metric replaces a newer one of the node, where prom-client would throw. */
export class MetricRegistry extends Registry {
  override registerMetric<T extends string>(metric: Metric<T>): void {
    const { name } = metric as Metric<T> & { name: string }
    if (REPLACEABLE.test(name)) this.removeSingleMetric(name)
    super.registerMetric(metric)
  }
}
