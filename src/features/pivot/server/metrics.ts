import { Gauge, type Registry } from '@prometheus-io/client'
import { MAX_NAMED_PEERS } from '../../../server/feature.ts'
import { peerName } from '../protocol/address.ts'
import type { pivotStatus } from './status.ts'

type Status = ReturnType<typeof pivotStatus>
type Health = ReturnType<typeof healthsOf>[number]

export function pivotMetrics(registry: Registry, status: () => Status): void {
  const gauge = (name: string, help: string, figure: (health: Health) => number) =>
    new Gauge({
      name,
      help,
      registers: [registry],
      labelNames: ['peer'],
      collect() {
        this.reset()
        const healths = healthsOf(status())
          .sort((a, b) => Number(a.healthy) - Number(b.healthy))
          .slice(0, MAX_NAMED_PEERS)
        for (const health of healths) this.set({ peer: health.peer }, figure(health))
      },
    })
  gauge(
    'skerry_pivot_peer_healthy',
    '1 while a node or leader of the pivot protocol is healthy and compatible.',
    ({ healthy }) => (healthy ? 1 : 0),
  )
  gauge(
    'skerry_pivot_peer_checked_seconds',
    'When it was checked last, in seconds since the Unix epoch; 0 before that.',
    ({ lastCheck }) => (lastCheck === null ? 0 : Date.parse(lastCheck) / 1000),
  )
}

/** Lists the replication lag of each follower and leader, under the name `pivot:host:port`. */
export function pivotLags({ nodes, leaders }: Status) {
  return [
    ...nodes.map(({ address, lag }) => ({ peer: peerName(address), lag })),
    ...leaders
      .filter(({ active, keys }) => active || keys.some(({ lag }) => lag.entries > 0))
      .map(({ leader, keys }) => ({ peer: peerName(leader), lag: keys.map(({ lag }) => lag) })),
  ]
}

function healthsOf({ nodes, leaders }: Status) {
  return [
    ...nodes.map(({ address, healthy, compatible, lastCheck }) => {
      return { peer: peerName(address), healthy: healthy && compatible, lastCheck }
    }),
    ...leaders
      .filter(({ active }) => active)
      .map(({ leader, healthy, lastCheck }) => ({ peer: peerName(leader), healthy, lastCheck })),
  ]
}
