import { type Cluster, type MemberInput, createCluster } from '../../cluster.ts'
import { EVENT_WARNINGS } from '../../cluster/event-warnings.ts'
import { assertMayLeave } from '../../cluster/leave-check.ts'
import { skerryError } from '../../core/errors.ts'
import type { ClusterControl } from './control.ts'

/** Runs commands directly against the registry (the cluster's shared state), so that no member needs to be up. */
export async function registryControl(
  registry: string,
  { name, slots }: { readonly name?: string; readonly slots?: number },
): Promise<ClusterControl> {
  const cluster = createCluster({
    ...{ registry, monitor: false },
    ...(name !== undefined && { name }),
    ...(slots !== undefined && { slots }),
  })
  await cluster.start()
  const named = (id: string | undefined): string => {
    if (id !== undefined) return id
    throw skerryError(
      'OPTION_INVALID',
      'id',
      'missing',
      'with --registry no node is asked; name one',
    )
  }
  // The registry does not know whether its members keep events.
  const changed = (verb: keyof typeof EVENT_WARNINGS, id: string) => ({
    id,
    warning: `if the members keep events: ${EVENT_WARNINGS[verb](id)}`,
  })
  return {
    nodeId: async () => undefined,
    members: async () => cluster.status().members,
    join: async (member) => cluster.join({ ...member, id: named(member?.id) } as MemberInput),
    leave: async (id, force) => {
      if (!force) await assertMayLeave(cluster, named(id), false)
      await cluster.leave(named(id))
      return changed('leave', named(id))
    },
    drain: async (id) => {
      await cluster.drain(named(id))
      return changed('drain', named(id))
    },
    owner: async (key, count) => ({
      ...{ key, node: cluster.getKeyNode(key) ?? null },
      nodes: cluster.getKeyNodes(key, count),
    }),
    keys: (id) => cluster.getNodeKeys(id),
    events: (signal) => eventLines(cluster, signal),
    close: () => cluster.destroy(),
  }
}

async function* eventLines(cluster: Cluster, signal: AbortSignal): AsyncGenerator<string, void> {
  const events = cluster.events()
  signal.addEventListener('abort', () => void events.return?.())
  for await (const event of events) {
    yield JSON.stringify(event.type === 'error' ? { ...event, error: event.error.message } : event)
  }
}
