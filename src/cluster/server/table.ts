import { nested, orText, text, toggle, whole } from '../../server/options/kinds.ts'
import { group } from '../../server/options/option.ts'
import type { ServerClusterOptions } from './options.ts'
import { refuseRegistryList } from './registry-list.ts'

const name = text('<name>', 'at most 100 of A-Z a-z 0-9 _ . -', /^[A-Za-z0-9_.-]{1,100}$/)
const place = text('<name>', 'at most 1024 characters', /^.{1,1024}$/u)
const duration = whole('<ms>', 1, 86_400_000)
const address = text(
  '<url>',
  'postgres://host/database, redis://host:port, rediss://host:port or http(s)://host:port',
  /^(rediss?(\+sentinel|\+cluster)?|https?):\/\/\S+$|^postgres(ql)?:\/\//,
)

export const clusterOptions = group('Cluster', {
  cluster: {
    kind: orText(nested<ServerClusterOptions>(), 'name', name),
    text: 'Name of the [cluster](features/cluster.md) to join. Files and programs may give an object with all its options.',
    unset: '`my-cluster` if another option of this group is set',
  },
  registry: {
    kind: {
      ...address,
      read(option: string, given: string) {
        refuseRegistryList(given)
        return address.read(option, given)
      },
    },
    text: 'Where the members are kept: `postgres://…`, `redis://…`, or the node that keeps them, `http://…`.',
    into: 'cluster.registry',
    unset: 'with this node',
  },
  zone: { kind: place, text: 'Zone of this node in its region.', into: 'cluster.zone' },
  region: { kind: place, text: 'Region of this node.', into: 'cluster.region' },
  weight: {
    kind: whole('<number>', 0, 1000),
    text: 'Share of the work, compared with the other members. With 0 the node takes none, and replicas of events only if there are too few other nodes.',
    into: 'cluster.weight',
    unset: '1',
  },
  leaveOnShutdown: {
    kind: toggle,
    text: 'Leave the cluster at a shutdown, instead of staying as a stopped member. For nodes that get a new id at each [deploy](features/cluster.md#deploys).',
    into: 'cluster.leaveOnShutdown',
    unset: 'false',
  },
  slots: {
    kind: whole('<number>', 1, 1_048_576),
    text: 'Number of slots that job keys are grouped into. All members need the same.',
    into: 'cluster.slots',
    unset: '4096',
  },
  heartbeatIntervalMs: {
    kind: duration,
    text: 'Time between two probes of each member.',
    into: 'cluster.heartbeatIntervalMs',
    unset: '30000',
  },
  leaseMs: {
    kind: duration,
    text: 'How long a silent leader or worker keeps its lease. A shared store has `--store-lease-ms`.',
    into: 'cluster.leaseMs',
    unset: '10000',
  },
})
