import { describe, expect, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import type { Server, ServerOptions } from '../../../src/index.ts'
import { serverOn } from '../../features/postgres/nodes.ts'
import { newName, withPostgres } from '../../features/postgres/scene.ts'
import { runningNode } from '../../server/running.ts'
import { dataOf, tablet } from './tablet.ts'

/** A socket that is cut just before the answer to a delivery. */
function deafSocket(missed: () => void) {
  return class extends WebSocket {
    override emit(event: string, ...given: unknown[]): boolean {
      if (event !== 'message' || !String(given[0]).includes('"outcome"'))
        return super.emit(event, ...given)
      this.terminate()
      missed()
      return true
    }
  }
}

/** @param servers starts two servers of one store */
function deviceTests(servers: (options: ServerOptions) => Promise<[Server, Server]>): void {
  test('a lost answer does not change the outcomes that a device receives', async () => {
    const afterWrite = vi.fn()
    const [one, other] = await servers({ filters: { 'a/*': { afterWrite } } })
    const device = tablet({ keep: ['a/*'] })
    for (const id of ['patched', 'count']) await one.state.set(`a/${id}`, { x: 0, y: 0 })
    await device.visit(one)
    const away = await device.start()
    await away.set('a/won', 1)
    await away.set('a/lost', 1)
    await away.patch('a/patched', { x: 1, y: 1 })
    await away.add('a/count', { x: 1 })
    await away.batch(['a/lost', 'a/new'].map((path) => ({ op: 'set', path, data: 1 })))
    const { created } = (await away.get('a/new'))!
    await expect.poll(() => one.store.time()).toBeGreaterThan(created)
    await one.state.set('a/lost', 2)
    await one.state.patch('a/patched', { x: 2 })
    await new Promise<void>((missed) => void device.start(one, { WebSocket: deafSocket(missed) }))
    await one.state.set('a/won', 2)

    afterWrite.mockClear()
    const back = await device.visit(other)
    await expect.poll(() => back.sync.state.pending).toBe(0)
    expect(back.sync.state.overruled).toMatchObject([
      { write: { path: 'a/lost' }, partly: false },
      { write: { path: 'a/patched' }, partly: true },
      { write: { kind: 'batch' }, partly: true },
    ])
    expect(afterWrite).not.toHaveBeenCalled()
    await expect
      .poll(async () => dataOf(await back.list('a/*')))
      .toEqual({ won: 2, lost: 2, patched: { x: 2, y: 1 }, count: { x: 1, y: 0 }, new: 1 })
  })

  test('a synced glob follows the writes at another server, also after an absence', async () => {
    const [[one, other], device] = [await servers({}), tablet({ keep: ['a/*'] })]
    await one.state.batch(
      Array.from({ length: 600 }, (_, n) => ({ op: 'set', path: `a/${n}`, data: { n } })),
    )
    const change = async (n: number) => {
      await one.state.delete(`a/${n}`)
      await one.state.add('a/9', { n })
      return dataOf(await one.state.list('a/*'))
    }
    const watch = (await device.visit(other)).watch('a/*')
    const changed = await change(1)
    await expect.poll(() => dataOf(watch.value)).toEqual(changed)
    await device.start()
    const missed = await change(2)
    await device.visit(other)
    expect(device.line.bytes).toBeLessThan(5000)
    const kept = await (await device.start()).list('a/*')
    expect([dataOf(kept), kept.complete]).toEqual([missed, true])
    const emptied = (await device.visit(other)).watch('a/*')
    await one.state.delete('a/*')
    await expect.poll(() => emptied.value).toEqual([])
  })
}

describe('on a local store', () => {
  deviceTests((options) => runningNode(options).then((node) => [node, node]))
})

describe('on PostgreSQL', () => {
  const postgres = withPostgres()
  deviceTests(async (options) => {
    const name = newName()
    const start = () => serverOn(postgres.url, { name }, options)
    return [await start(), await start()]
  })
})
