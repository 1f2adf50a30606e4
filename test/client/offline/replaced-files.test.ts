import { expect, onTestFinished, test } from 'vitest'
import { type Action, type Client, type FileReference, runAction } from '../../../src/client.ts'
import type { ServerOptions } from '../../../src/index.ts'
import { Line } from '../../features/files/line.ts'
import { arrives, photo } from '../../features/files/scene.ts'
import { releasedBuild } from '../../released/builds.ts'
import { runningNode } from '../../server/running.ts'
import { tablet } from './tablet.ts'

const VIDEO_BYTES = 600_000
const PATH = 'tickets/1'

/** A device that has attached a video while offline. */
async function attached(options?: ServerOptions) {
  const node = await runningNode(options)
  const line = await Line.to(node, onTestFinished)
  const device = tablet({ keep: ['tickets/*'] })
  const client = await device.start()
  const video = await client.files.put(photo(VIDEO_BYTES).blob)
  await client.set(PATH, { file: video, title: 'Door' })
  return { node, line, device, client, video }
}

test.each<[string, (client: Client) => Promise<unknown>]>([
  ['set', (client) => client.set(PATH, { title: 'Door' })],
  ['patch', (client) => client.patch(PATH, { file: null })],
  ['delete', (client) => client.delete(PATH)],
  ['delete by glob', (client) => client.delete('tickets/*')],
])('a file that a %s has removed is not sent, and does not block erase()', async (_, remove) => {
  const { line, device, client } = await attached()
  await remove(client)
  await (await device.visit(line)).erase()
  expect(line.bytes).toBeLessThan(VIDEO_BYTES / 10)
})

test('a replaced file does not hold up its successor, and is sent if the user undoes that', async () => {
  const { node, line, device, client, video } = await attached()
  const file = await client.files.put(photo().blob)
  await client.patch(PATH, { file })
  const online = await device.visit(line)
  await arrives(node, PATH, file)
  await expect.poll(() => online.sync.state.files.unsent).toBe(0)
  expect(line.bytes).toBeLessThan(VIDEO_BYTES / 10)
  await online.patch(PATH, { file: video })
  await arrives(node, PATH, video)
})

test.each([{}, { ifMatch: '*' }])(
  'a file that the node refuses ceases to count once it is removed: %j',
  async (condition) => {
    const { line, device } = await attached({ maxFileBytes: 10 })
    const client = await device.visit(line)
    await expect.poll(() => client.sync.state.files.error?.status).toBe(413)
    await client.patch(PATH, { file: null }, condition)
    await expect
      .poll(() => client.sync.state.files)
      .toEqual({ unsent: 0, unsentBytes: 0, missing: 0 })
  },
)

test('the upload of a file ends when it is removed', async () => {
  const { node, line, device, client } = await attached()
  await client.set(PATH, { file: await client.files.put(photo(8e6).blob) })
  line.bytesPerSecond = 200_000
  const online = await device.visit(line)
  await expect.poll(() => line.bytes).toBeGreaterThan(20_000)
  await online.delete(PATH)
  await expect.poll(() => online.sync.state.files.unsent).toBe(0)
  expect([line.bytes < 4e6, await node.state.get(PATH)]).toEqual([true, null])
})

const keepFile = (_path: string, data: unknown) => {
  if (!(data as { file?: unknown }).file) throw new Error('a ticket needs its file')
  return data
}

test.each<[string, string, (client: Client, file: FileReference) => Promise<unknown>]>([
  ['stays beside a patch', PATH, (client) => client.patch(PATH, { title: 'Gate' })],
  ['has a refused removal', PATH, (client) => client.patch(PATH, { file: null })],
  [
    'has moved',
    'tickets/2',
    (client, file) => Promise.all([client.delete(PATH), client.set('tickets/2', { file })]),
  ],
  [
    'has come back',
    PATH,
    (client, file) => Promise.all([client.delete(PATH), client.set(PATH, { file })]),
  ],
])('a file is sent if its reference %s', async (_, path, edit) => {
  const { node, line, device, client, video } = await attached({
    filters: { 'tickets/*': { write: keepFile } },
  })
  await edit(client, video)
  await device.visit(line)
  await arrives(node, path, video)
})

test('a file is sent if its removal is overruled', async () => {
  const { node, line, device, client, video } = await attached()
  await client.patch(PATH, { file: null })
  const removedAtMs = Date.now()
  await expect.poll(() => Date.now()).toBeGreaterThan(removedAtMs + 1)
  await node.state.set(PATH, { file: video })
  await device.visit(line)
  await arrives(node, PATH, video)
})

test('a file is sent if a read filter hides its reference from the writer', async () => {
  let isHidden = true
  const read = <T>(_path: string, entry: T) => (isHidden ? { ...entry, data: {} } : entry)
  const { node, line, device, client, video } = await attached({
    filters: { 'tickets/*': { read } },
  })
  await client.patch(PATH, { title: 'Gate' })
  const online = await device.visit(line)
  await expect.poll(() => online.sync.state.files.unsent).toBe(0)
  isHidden = false
  await arrives(node, PATH, video)
})

const fileTicket = (moves: boolean): Action<null> => ({
  run: async (read) => [
    { op: 'set', path: 'archive/1', data: (await read.get(PATH))!.data },
    ...(moves ? [{ op: 'delete', path: PATH } as const] : []),
  ],
})
const ACTIONS = { 'move/*': fileTicket(true), 'copy/*': fileTicket(false) }

const FILINGS: [string, (client: Client) => Promise<unknown>][] = [
  ['moves it', (client) => runAction(client, 'move/*', ACTIONS['move/*'], null)],
  ['moves it without a guess', (client) => client.push('move/*', {})],
  [
    'copies it without a guess, before a delete',
    (client) => Promise.all([client.push('copy/*', {}), client.delete(PATH)]),
  ],
]

test.each(FILINGS)('a file is sent if an offline call %s', async (_, file) => {
  const { node, line, device, client, video } = await attached({ actions: ACTIONS })
  await file(client)
  const online = await device.visit(line)
  await expect.poll(() => online.sync.state.files.unsent).toBe(0)
  await online.erase()
  expect(await node.state.get(PATH)).toBeNull()
  await arrives(node, 'archive/1', video)
})

test('a node of 0.9.0 gets a file that a call has moved', async () => {
  const { createServer } = await releasedBuild('c1dcbf44')
  const node = await createServer({ memory: true, port: 0, actions: ACTIONS })
  onTestFinished(() => node.close())
  await node.listen()
  const { device, client, video } = await attached()
  await FILINGS[0]![1](client)
  await device.visit(node)
  await arrives(node, 'archive/1', video)
})
