import { onTestFinished, vi } from 'vitest'
import { openStore, type Server, type ServerOptions } from '../../../src/index.ts'
import { silent } from '../../../src/server/log.ts'
import { runningNode } from '../../server/running.ts'
import { run } from '../../cli/in-process.ts'

/** Opens a store that takes text that is not JSON while its node runs, as the stores of earlier releases did. */
export async function openUnguardedStore() {
  const store = await openStore()
  vi.spyOn(store, 'guardWrites').mockReturnValue(() => undefined)
  return store
}

/** A node whose users lie in a store of their own. */
export async function nodeWithStore(
  id: string,
  leader?: string,
  options: ServerOptions = {},
  open = openUnguardedStore,
) {
  const warn = vi.fn()
  const store = await open()
  const server = await runningNode({
    ...{ id, keys: [{ path: 'users/*', store }, 'settings'], nodeCheckIntervalMs: 3_600_000 },
    ...(leader !== undefined && { leader }),
    logger: { ...silent, warn },
    ...options,
  })
  onTestFinished(() => store.close())
  const set = (path: string, data: string | null) => store.write([{ path, decide: () => data }])
  const read = async (path: string) => (await store.read(path))?.data
  return { server, set, read, warn }
}

export const statusOf = async ({ url }: Server) =>
  (await run(['status', '--check', '--url', url])).stdout
