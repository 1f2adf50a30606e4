import { readFile, readdir } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { MemoryEngine } from '../../../src/client/offline/storage/engine.ts'
import { Deferred } from '../../../src/core/deferred.ts'
import { runningNode } from '../../server/running.ts'
import { NOWHERE, tablet } from './tablet.ts'

const OLD = `ws://${NOWHERE}/_skerry/live`

test.each([true, 'named'])(
  'unsent work under an earlier address is reported and left alone, with offline: %s',
  async (offline) => {
    const [node, till] = [await runningNode(), tablet({ offline: true })]
    await (await till.start(undefined, { token: 'first' })).set('sales/1', 1)
    const before = await till.start(undefined, { token: 'second' })
    await before.set('sales/2', await before.files.put(new Blob(['photo'])))
    await before.close()
    const log = (await readdir(till.directory)).find((name) => name.endsWith('live.log'))!
    const stored = await readFile(`${till.directory}/${log}`)

    const moved = await till.visit(node, { offline })
    const advice = expect.stringContaining(`{ offline: '${OLD}' }`) as string
    await expect
      .poll(() => moved.sync.state)
      .toMatchObject({
        stranded: [{ storage: OLD, unsent: 3 }],
        lastError: { code: 'SKERRY_WRITES_STRANDED', message: advice },
      })
    expect(await node.state.keys('sales/*')).toEqual([])
    expect(await readFile(`${till.directory}/${log}`)).toEqual(stored)

    const advised = await till.visit(node, { offline: OLD, device: true })
    expect(await node.state.keys('sales/*')).toHaveLength(2)
    expect(advised.sync.state.stranded).toEqual([])
  },
)

test("close() waits for another user's storage that is being opened", async () => {
  const engines = new Map<string, MemoryEngine>()
  const open = async (name: string) =>
    engines.get(name) ??
    engines.set(name, Object.assign(new MemoryEngine(), { lasts: true })).get(name)!
  const till = tablet({ offline: 'till', storage: open })
  for (const token of ['first', 'second'])
    await (await till.start(undefined, { token })).set('sales/1', token)

  const [asked, allowed] = [new Deferred<void>(), new Deferred<void>()]
  const order: string[] = []
  const storage = async (name: string) => {
    if (/\d$/.test(name)) {
      asked.resolve()
      await allowed.promise
      order.push('opened')
    }
    return open(name)
  }
  const client = await till.start(undefined, { token: 'first', storage })
  await asked.promise
  // Until the first attempt to connect has failed, close() waits for that too.
  await expect.poll(() => client.sync.state.lastError).toBeDefined()
  const closed = client.close().then(() => order.push('closed'))
  await new Promise((resolve) => setImmediate(resolve))
  allowed.resolve()
  await closed
  expect(order).toEqual(['opened', 'closed'])
})
