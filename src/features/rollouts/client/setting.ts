import type { Client } from '../../../client/client.ts'
import { timestampOf } from '../../../client/entry.ts'
import { trialPath } from '../rollout.ts'

/**
 * Calls `apply` with each version of a configuration entry, one at a time, and reports the outcome to the node. If
 * `apply` throws, the version is reported as refused. If a new version is being tried on this client's node first (a
 * canary release), `apply` gets that version.
 * @param failed called if reading or reporting fails; both are retried at the next change or connection
 * @returns a function that stops watching the entry
 * @example
 * applySetting<Till>(client, 'settings/till', (till) => printer.open(till.printer), console.error)
 */
export function applySetting<T = unknown>(
  anyClient: Pick<Client, 'applied' | 'node' | 'sync'>,
  path: string,
  apply: (data: T) => unknown,
  failed: (error: unknown) => void,
): () => void {
  // A typed client has the same methods, but knows no paths of trials.
  const client = anyClient as Client
  let queue = Promise.resolve()
  let isEnded = false
  let trial: { readonly path: string; readonly watch: { close(): void } } | undefined
  let last: { readonly version: bigint; readonly error: string | undefined } | undefined

  async function step(): Promise<void> {
    if (isEnded) return
    // Read both paths again, since the two watches may report the end of a trial in either order.
    const entry = (trial && (await client.get<T>(trial.path))) ?? (await client.get<T>(path))
    if (entry === null) return
    const version = timestampOf(entry)
    if (last?.version !== version)
      last = { version, error: await refusalOf(() => apply(entry.data)) }
    if (client.sync.state.online) await client.applied(entry.path, last)
  }

  const scheduleStep = (): void => void (queue = queue.then(step).catch(failed))
  let wasOnline = false

  function followNode(): void {
    const { online } = client.sync.state
    if (online === wasOnline) return
    wasOnline = online
    if (!online) return
    trial?.watch.close()
    const own = trialPath(path, client.node!)
    // A token that may read only the setting itself takes no part in trials.
    trial = { path: own, watch: client.watch(own, scheduleStep, leaveTrials) }
  }

  function leaveTrials(): void {
    trial?.watch.close()
    trial = undefined
    scheduleStep()
  }

  followNode()
  const unfollow = client.sync.subscribe(followNode)
  const watch = client.watch(path, scheduleStep, failed)
  return () => {
    isEnded = true
    unfollow()
    watch.close()
    trial?.watch.close()
  }
}

async function refusalOf(apply: () => unknown): Promise<string | undefined> {
  try {
    await apply()
    return undefined
  } catch (error) {
    return error instanceof Error ? error.message : String(error)
  }
}
