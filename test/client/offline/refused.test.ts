import { rename, writeFile } from 'node:fs/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Cutter } from '../../browser/cutter.ts'
import { directory } from '../../server/directory.ts'
import { runningNode } from '../../server/running.ts'
import { connected, untilOnline } from '../connected.ts'
import { NOWHERE, tablet } from './tablet.ts'

const token = 'till-0123456789abcdef'

/** A file of tokens in which the till may read everything, and write what the glob names. */
async function tokensFor(path: string, glob: string): Promise<void> {
  const permissions = [
    { verbs: ['read'], paths: ['**'] },
    { verbs: ['write'], paths: [glob] },
  ]
  await writeFile(
    `${path}.new`,
    JSON.stringify({ tokens: [{ name: 'till', token, rights: permissions }] }),
  )
  await rename(`${path}.new`, path)
}

test('151 writes refused because of a typo in a permission are all kept, and are delivered once it is fixed', async () => {
  const tokenFile = `${await directory()}/tokens.json`
  await tokensFor(tokenFile, 'sale/*')
  const server = await runningNode({ tokenFile })
  const cutter = await Cutter.open(Number(new URL(server.url).port))
  cutter.cut()
  const client = connected(cutter.host, { offline: true, token })
  const watch = client.watch<number>('sales/*')
  const paths: string[] = []
  for (let n = 0; n < 151; n++) paths.push((await client.push('sales/*', n)).path)
  cutter.mend()
  await expect.poll(() => client.sync.state.refused.length).toBe(151)
  const { refused, pending } = client.sync.state
  expect(pending).toBe(0)
  expect(refused.map(({ write }) => write.path)).toEqual(paths)
  // The page goes on to show them, and says why they are not at the node.
  expect(watch.value).toHaveLength(151)
  expect(await client.get(paths[7]!)).toMatchObject({
    data: 7,
    pending: true,
    refused: { code: 'SKERRY_FORBIDDEN' },
  })
  await expect
    .poll(() => server.status().refusedWrites)
    .toMatchObject({
      count: 151,
      named: [{ client: 'till', count: 151, path: paths[0], code: 'SKERRY_FORBIDDEN' }],
    })
  await tokensFor(tokenFile, 'sales/*')
  await expect.poll(() => client.sync.state.refused.length).toBe(0)
  await expect.poll(() => client.sync.state).toMatchObject({ online: true, pending: 0 })
  const stored = await server.state.list<number>('sales/*')
  expect(stored.map(({ data }) => data).reverse()).toEqual(Array.from({ length: 151 }, (_, n) => n))
  await expect.poll(() => watch.value?.some((entry) => entry.pending)).toBe(false)
  await expect.poll(() => server.status().refusedWrites.count).toBe(0)
})

test('a queued write that a filter refuses is retried with backoff, and keeps its timestamp', async () => {
  let isClosed = true
  let tries = 0
  const write = (_path: string, data: unknown): unknown => {
    tries++
    if (isClosed) throw new Error('the register is closed')
    return data
  }
  const server = await runningNode({ filters: { 'sales/*': { write } } })
  const device = tablet()
  const offline = await device.start()
  for (const path of ['sales/1', 'sales/2']) await offline.set(path, 'early')
  const client = await device.visit(server)
  await expect.poll(() => tries).toBeGreaterThanOrEqual(4)
  isClosed = false
  await server.state.set('sales/2', 'late')
  // Check both at once, since a retry that is under way may still be refused.
  await expect.poll(() => client.sync.state).toMatchObject({ refused: [], pending: 0 })
  expect((await server.state.get('sales/1'))?.data).toBe('early')
  expect((await server.state.get('sales/2'))?.data).toBe('late')
})

test('refused writes can be retried or dismissed individually, and permanent refusals are not retried automatically', async () => {
  const server = await runningNode()
  const client = connected(server.url, { offline: true })
  await untilOnline(client)
  for (const path of ['bad//a', 'bad//b']) {
    await expect(client.set(path, 1)).rejects.toMatchObject({ code: 'SKERRY_PATH_INVALID' })
  }
  const refused = () => client.sync.state.refused.map(({ write }) => write.path)
  expect(refused()).toEqual(['bad//a', 'bad//b'])
  const deliver = vi.spyOn(server.state.text, 'deliver')
  onTestFinished(() => void deliver.mockRestore())
  const unsettled: number[] = []
  const stop = client.sync.subscribe((state) =>
    unsettled.push(state.pending + state.refused.length),
  )
  await client.sync.retry('bad//a')
  await expect.poll(refused).toEqual(['bad//a', 'bad//b'])
  stop()
  expect(new Set(unsettled)).toEqual(new Set([2]))
  expect(deliver.mock.calls.flatMap(([, writes]) => writes.flat().map(({ path }) => path))).toEqual(
    ['bad//a'],
  )
  await client.sync.dismiss('bad//a')
  await expect(client.sync.dismiss('**')).rejects.toMatchObject({ code: 'SKERRY_CALL_MISTAKEN' })
  expect(refused()).toEqual(['bad//b'])
  await client.sync.dismiss('**', 'refused')
  expect(refused()).toEqual([])
})

test('a write that a filter refuses is not treated as delivered when the answer is lost', async () => {
  const write = (): never => {
    cutter.cut()
    throw new Error('not this one')
  }
  const server = await runningNode({ filters: { 'sales/*': { write } } })
  const cutter = await Cutter.open(Number(new URL(server.url).port))
  const client = connected(cutter.host, { offline: true })
  await untilOnline(client)
  expect((await client.set('sales/1', 1)).outcome).toBe('pending')
  cutter.cut = () => undefined
  cutter.mend()
  await expect
    .poll(() => client.sync.state)
    .toMatchObject({ pending: 0, refused: [{ write: { path: 'sales/1', data: 1 } }] })
})

test('a write whose refusal was lost arrives once the filter is fixed, though a later write was accepted', async () => {
  let isBroken = true
  const write = (): void => {
    if (!isBroken) return
    isBroken = false
    cutter.cut()
    throw new Error('a typo')
  }
  const { url, state } = await runningNode({ filters: { 'sales/*': { write } } })
  const cutter = await Cutter.open(Number(new URL(url).port))
  cutter.cut()
  const client = connected(cutter.host, { offline: true })
  for (const sale of [1, 2]) await client.push('sales/*', sale)
  const sales = async () => (await state.list('sales/*')).map(({ data }) => data)
  cutter.mend()
  await expect.poll(sales).toEqual([2])
  cutter.mend()
  await expect.poll(sales).toEqual([2, 1])
})

test('an error tells whether its write is held, also beside a held write with the same code', async () => {
  const filters = { 'sales/*': { schema: { type: 'number' } } }
  const client = connected((await runningNode({ filters })).url, { offline: true })
  await untilOnline(client)
  await expect(client.set('sales/1', 'one')).rejects.toMatchObject({ held: true })
  const conditional = client.set('sales/2', 'two', { ifNoneMatch: '*' })
  await expect(conditional).rejects.toHaveProperty('code', client.sync.state.refused[0]!.error.code)
  await expect(conditional).rejects.not.toHaveProperty('held')
  expect(client.sync.state.refused).toMatchObject([{ write: { path: 'sales/1' } }])
})

test('a refused file can be dismissed without the refused writes', async () => {
  const tokenFile = `${await directory()}/tokens.json`
  await tokensFor(tokenFile, 'sales/*')
  const server = await runningNode({ tokenFile, maxFileBytes: 10 })
  const client = connected(server.url, { offline: true, token })
  const { sync } = client
  await untilOnline(client)
  await expect(client.set('reports/1', 1)).rejects.toMatchObject({ status: 403 })
  await client.set('sales/1', await client.files.put(new Uint8Array(11)))
  await expect.poll(() => sync.state.files.error?.status).toBe(413)
  await expect(sync.dismiss('**', 'conflict' as never)).rejects.toThrow()
  await client.set('sales/2', 1)
  expect(sync.state.files.unsent).toBe(1)
  await sync.dismiss('**', 'files')
  await expect.poll(() => [sync.state.files.unsent, sync.state.refused.length]).toEqual([0, 1])
})

/** A client with a refused sale, on a line that holds back its retry. */
async function beforeRetry({ hasOtherTab = false } = {}) {
  const tokenFile = `${await directory()}/tokens.json`
  await tokensFor(tokenFile, 'reports/*')
  const { url } = await runningNode({ tokenFile })
  const cutter = await Cutter.open(Number(new URL(url).port))
  const options = { offline: 'app', token, directory: await directory() }
  const offline = connected(NOWHERE, options)
  await offline.set('sales/1', 1)
  await offline.close()
  const [client, otherTab] = [
    connected(cutter.host, options),
    hasOtherTab ? connected(cutter.host, options) : undefined,
  ]
  await client.sync.caughtUp()
  if (otherTab) await otherTab.sync.caughtUp()
  await expect.poll(() => client.sync.state.refused).toHaveLength(1)
  cutter.stall()
  return { client, sync: client.sync, cutter, otherTab }
}

test('dismiss() discards a write whose automatic retry is in flight, but none that is refused later', async () => {
  const { client, sync, cutter } = await beforeRetry()
  await expect.poll(() => sync.state.pending).toBe(1)
  const calls = [sync.dismiss('**', 'refused'), expect(client.set('sales/2', 2)).rejects.toThrow()]
  await expect.poll(() => sync.state.pending).toBe(2)
  cutter.mend()
  await Promise.all(calls)
  expect(sync.state).toMatchObject({ pending: 0, refused: [{ write: { path: 'sales/2' } }] })
})

test('dismiss() fails if that retry gets no answer', async () => {
  const { sync, cutter } = await beforeRetry()
  await expect.poll(() => sync.state.pending).toBe(1)
  const dismissed = sync.dismiss('**', 'refused')
  cutter.cut()
  await expect(dismissed).rejects.toMatchObject({ code: 'SKERRY_RETRY_PENDING' })
  expect(sync.state.pending).toBe(1)
})

test('dismiss() spares a write that the app has chosen to retry, in any tab', async () => {
  const { sync, otherTab, cutter } = await beforeRetry({ hasOtherTab: true })
  await sync.retry('sales/1')
  await otherTab!.sync.dismiss('**', 'refused')
  await sync.dismiss('**', 'refused')
  expect(sync.state.pending).toBe(1)
  // Otherwise each close waits for the delivery.
  cutter.cut()
})
