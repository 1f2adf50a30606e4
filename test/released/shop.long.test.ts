import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { type Client, connect } from '../../src/client.ts'
import type { Server } from '../../src/index.ts'
import { scratchDir } from '../cli/command.ts'
import { run } from '../cli/in-process.ts'
import { freePort } from '../support/free-port.ts'
import { tokenOf, unpacked } from './c3c8d1a7/setup.ts'
import { shopIn } from './c3c8d1a7/shop.ts'
import { opened } from './devices.ts'
import { dataAt } from './stored.ts'

// Opens what 0.7.0 was the first to store: a restored node that waits for its devices, and those devices.

const NOTES = ['notes/*']

const recover = ({ url }: Server, ...flags: string[]) =>
  run(['recover', '--devices', ...flags, '--url', url], { SKERRY_TOKEN: tokenOf('operator') })

/** Copies a device's storage. The result opens it, in sync with a node or without any, and closes its last client. */
function device(folder: string, name: string, keep?: string[]) {
  const directory = scratchDir()
  cpSync(join(folder, 'devices', name), directory, { recursive: true })
  let client: Client | undefined
  return async (token: string, node?: Server): Promise<Client> => {
    await client?.close()
    const port = node ? Number(new URL(node.url).port) : await freePort()
    client = opened(connect, port, { offline: 'shop', directory, token, ...(keep && { keep }) })
    const { sync } = client
    await (node ? sync.caughtUp() : expect.poll(() => sync.state.ready).toBe(true))
    return client
  }
}

async function notesOf(reader: Pick<Client, 'get'> | Server['state']): Promise<unknown[]> {
  const notes = await Promise.all([1, 2, 3].map((id) => reader.get(`notes/${id}`)))
  return notes.map((note) => (note?.data as { text: string }).text)
}

test('the node keeps its entries, and waits for the devices that it has not seen since its restore', async () => {
  const folder = await unpacked('shop')
  const node = await shopIn(folder)
  const depths = ['*', '*/*', '*/*/*'].map((glob) => node.state.list(glob))
  expect((await Promise.all(depths)).flat()).toHaveLength(10)
  expect(await notesOf(node.state)).toEqual(['during the outage', 'old', 'new'])
  expect(node.status().unseenDevices).toMatchObject({ count: 2, users: ['bob', 'cy'] })

  const idle = device(folder, 'idle', NOTES)
  expect(await notesOf(await idle(tokenOf('cy')))).toEqual(['old', 'old', 'old'])
  const online = await idle(tokenOf('cy'), node)
  expect(await notesOf(online)).toEqual(['during the outage', 'old', 'new'])
  await expect.poll(() => node.status().unseenDevices).toMatchObject({ count: 1, users: ['bob'] })
  expect(online.sync.state.setAside ?? 0).toBe(0)
})

test('a device sets aside only the copies that nobody has replaced during the outage', async () => {
  const folder = await unpacked('shop')
  const node = await shopIn(folder)
  const witness = device(folder, 'witness', NOTES)
  expect(await notesOf(await witness(tokenOf('bob')))).toEqual(['new', 'new', 'newer'])
  const { sync } = await witness(tokenOf('bob'), node)
  await expect.poll(() => sync.state.setAside).toBe(2)
  expect((await recover(node)).stdout).toContain('Done: 2 changed.')
  expect(await notesOf(node.state)).toEqual(['during the outage', 'new', 'newer'])
})

test('set-aside copies are recovered without a conflict, and raw input passes the filter', async () => {
  const folder = await unpacked('shop')
  const node = await shopIn(folder)
  const editor = device(folder, 'editor', NOTES)
  const offline = await editor(tokenOf('ada'))
  await expect.poll(() => offline.sync.state.setAside).toBe(3)
  const { sync } = await editor(tokenOf('ada'), node)
  const { code, stdout } = await recover(node)
  expect([code, stdout]).toEqual([0, expect.not.stringContaining('conflict')])
  expect(await notesOf(node.state)).toEqual(['during the outage', 'new', 'newer'])
  expect(await dataAt(node, 'orders/1')).toEqual({ cups: 2, by: 'ada' })
  await expect.poll(() => sync.state.setAside ?? 0).toBe(0)
})

test('the writes of three rotated tokens are delivered once, in order, and only by their user', async () => {
  const folder = await unpacked('shop')
  const node = await shopIn(folder)
  const rotated = device(folder, 'rotated')
  for (const serial of [1, 2]) {
    const offline = await rotated(tokenOf('ada', serial))
    expect((await offline.get('stock'))?.data).toEqual({ left: 89 })
    expect(offline.sync.state.pending).toBe(4)
  }
  await rotated(tokenOf('bob'), node)
  expect(await dataAt(node, 'stock')).toEqual({ left: 100 })
  for (const copy of [rotated, device(folder, 'rotated')]) {
    await copy(tokenOf('ada', 3), node)
    expect(await dataAt(node, 'stock')).toEqual({ left: 59 })
    expect(await dataAt(node, 'sign')).toEqual({ first: true, second: true, last: 3 })
  }
})

test('a list with a gap stays incomplete, and a patch corrects a refused draft unless that was deleted', async () => {
  const folder = await unpacked('shop')
  const node = await shopIn(folder)
  const drafts = device(folder, 'drafts')
  const offline = await drafts(tokenOf('bob'))
  const chat = await offline.list('chat/*')
  expect(chat.map(({ index }) => index).sort()).toEqual(['1', '2', '4'])
  expect(chat.complete).toBe(false)
  expect(offline.sync.state).toMatchObject({
    pending: 2,
    refused: [{ write: { path: 'drafts/1' } }, { write: { path: 'drafts/2' } }],
  })
  await drafts(tokenOf('bob'), node)
  expect(await dataAt(node, 'drafts/1')).toEqual({ title: 'Rope', n: 1 })
  expect(await dataAt(node, 'drafts/2')).toBeUndefined()
})
