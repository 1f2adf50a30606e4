import { fileURLToPath } from 'node:url'
import type { Action } from '../../src/client.ts'
import { ask } from '../lib/couchdb.ts'
import { freePort, Program } from '../lib/program.ts'
import { builtClient } from '../lib/side.ts'
import { type Board, type Task, waitFor } from './board.ts'

const BATCH = 1000

/** Starts a node with a data directory, and the action that claims a task. */
export async function startSkerryBoard(tasks: readonly Task[]): Promise<Board> {
  const { connect, keyValueStorage, runAction } = await builtClient()
  const folder = new URL('programs/', import.meta.url)
  const { claim } = (await import(new URL('skerry-claim.js', folder).href)) as {
    claim: Action<{ id: string; owner: string }>
  }
  const script = fileURLToPath(new URL('skerry-node.js', folder))
  const port = await freePort()
  const node = await Program.start(process.execPath, port, (dir) => [script, dir, `${port}`])
  const writes = tasks.map(({ id, ...data }) => ({ op: 'set', path: `tasks/${id}`, data }))
  for (let at = 0; at < writes.length; at += BATCH)
    await ask({ port }, 'POST', '_skerry/batch', writes.slice(at, at + BATCH))
  return {
    pids: [node.pid],
    async join(owner) {
      const client = connect(`http://127.0.0.1:${port}`, {
        offline: owner,
        keep: ['tasks/*'],
        // Only the servers are measured, so the clients of both sides store nothing.
        storage: () => keyValueStorage({ load: async () => [], save: async () => {} }),
      })
      const watch = client.watch<Task>('tasks/*')
      await client.sync.caughtUp()
      await waitFor('the first sync', () => watch.value?.length === tasks.length)
      return {
        claim: (id) => runAction(client, 'claim/*', claim, { id, owner }),
        countClaimed: () => watch.value!.filter(({ data }) => data.owner !== '').length,
        close: () => client.close(),
      }
    },
    stop: () => node.stop(),
  }
}
