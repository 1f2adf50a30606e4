import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { type Action, connect } from '../../src/client.ts'
import { createServer, type Server } from '../../src/index.ts'
import { scratchDir } from '../cli/command.ts'
import { run } from '../cli/in-process.ts'
import { freePort } from '../support/free-port.ts'
import { THEN_MS, tokenOf, unpack } from './abd2df5e/setup.ts'
import { opened } from './devices.ts'
import { CENTURY_MS, dataAt, listening } from './stored.ts'

// Opens what 0.8.0 was the first to store: calls of actions, their pause, and the starts of a copied storage.

const DAY_MS = 86_400_000
const PAUSED = { code: 'SKERRY_ACTIONS_PAUSED' }

const book: Action<{ seat: string }> = {
  async run(read, { seat }, { principal, refuse }) {
    if (await read.get(`seats/${seat}`)) return refuse(`${seat} is taken`)
    const [last] = await read.list<{ ticket: number }>('seats/*', {
      orderBy: 'ticket:desc',
      limit: 1,
    })
    const ticket = (last?.data.ticket ?? 0) + 1
    return [
      { op: 'set', path: `seats/${seat}`, data: { ticket, by: principal } },
      { op: 'add', path: 'totals/hall', data: { booked: 1 } },
      { op: 'push', path: 'log/*', data: { seat } },
    ]
  },
}

const print: Action<{ name: string }> = {
  run: async (_read, { name }) => [{ op: 'set', path: `badges/${name}`, data: { printed: true } }],
}

/** Starts the node in `folder` with the options that its data was made with. */
function startHall(folder: string, data = join(folder, 'data')): Promise<Server> {
  return listening(
    createServer({
      id: 'hall',
      port: 0,
      data,
      tokenFile: join(folder, 'tokens.json'),
      tombstoneTtlMs: CENTURY_MS,
      history: { 'seats/*': 5 },
      actions: { 'book/*': book, 'print/*': print },
    }),
  )
}

/** Opens a new copy of a device's storage. Without a node, it stays offline. */
async function openDevice(folder: string, name: string, user: string, node?: Server) {
  const directory = scratchDir()
  cpSync(join(folder, 'devices', name), directory, { recursive: true })
  const port = node ? Number(new URL(node.url).port) : await freePort()
  const keep = ['seats/*', 'badges/*', 'totals/*', 'log/*']
  const client = opened(connect, port, { offline: 'hall', keep, directory, token: tokenOf(user) })
  await expect.poll(() => client.sync.state.ready).toBe(true)
  return client
}

function callAsBob({ url }: Server, path: string, seat: string, headers = {}) {
  return fetch(`${url}/${path}`, {
    method: 'POST',
    headers: {
      authorization: `Bearer ${tokenOf('bob')}`,
      'content-type': 'application/json',
      ...headers,
    },
    body: JSON.stringify({ seat }),
  })
}

const recover = ({ url }: Server, ...flags: string[]) =>
  run(['recover', ...flags, '--url', url], { SKERRY_TOKEN: tokenOf('operator') })

const transact = ({ state }: Server) =>
  state.transaction(() => [{ op: 'set', path: 'probe', data: 1 }])

test('the node keeps the writes of its calls, and runs none of them again', async () => {
  const node = await startHall(await unpack('hall'))
  expect(await node.state.list('*/*')).toHaveLength(14)
  for (const ticket of [1, 2, 3, 4]) {
    const by = ticket === 3 ? 'ada' : 'bob'
    expect(await dataAt(node, `seats/A${ticket}`)).toEqual({ ticket, by })
  }
  expect(JSON.stringify(await node.state.history('seats/A3'), ['versions', 'by'])).toContain('ada')

  expect((await callAsBob(node, 'book/first', 'A1')).status).toBe(200)
  expect((await callAsBob(node, 'book/*', 'A2', { 'idempotency-key': 'second' })).status).toBe(200)
  expect(await dataAt(node, 'totals/hall')).toEqual({ booked: 4 })
  expect(await node.state.list('log/*')).toHaveLength(4)
})

test('a device shows its pending and refused calls offline', async () => {
  const ada = await openDevice(await unpack('hall'), 'ada', 'ada')
  expect(ada.sync.state.pending).toBe(5)
  expect(ada.sync.state.refused).toHaveLength(4)
  expect((await ada.get('seats/A2'))?.data).toEqual({ ticket: 2, by: 'bob' })
  expect((await ada.get('seats/A4'))?.data).toMatchObject({ by: 'ada', note: 'mine' })
  expect((await ada.get('seats/A5'))?.data).toMatchObject({ by: 'ada', note: 'aisle' })
  expect((await ada.get('badges/ada'))?.data).toMatchObject({ note: 'large' })
})

test('its calls run once, and a patch of a guess never reaches the seat of another user', async () => {
  const folder = await unpack('hall')
  const node = await startHall(folder)
  for (let copy = 0; copy < 2; copy++) {
    const ada = await openDevice(folder, 'ada', 'ada', node)
    await ada.sync.caughtUp()
    await expect.poll(() => dataAt(node, 'badges/ada')).toEqual({ printed: true, note: 'large' })
    await expect.poll(() => ada.sync.state.pending).toBe(0)
    expect(ada.sync.state.refused).toHaveLength(4)
    expect(await dataAt(node, 'seats/A2')).toEqual({ ticket: 2, by: 'bob' })
    expect(await dataAt(node, 'seats/A4')).toEqual({ ticket: 4, by: 'bob' })
    expect(await dataAt(node, 'seats/A5')).toEqual({ ticket: 5, by: 'ada', note: 'aisle' })
    expect(await dataAt(node, 'totals/hall')).toEqual({ booked: 5 })
    await ada.close()
  }
})

test('a copied storage delivers only the addition that its original has not', async () => {
  const folder = await unpack('hall')
  const node = await startHall(folder)
  for (const name of ['successor', 'phone', 'successor']) {
    const device = await openDevice(folder, name, 'dee', node)
    await expect.poll(() => dataAt(node, 'totals/steps')).toEqual({ walked: 11_111 })
    await expect
      .poll(() => device.sync.state)
      .toMatchObject({ online: true, pending: 0, refused: [] })
    expect(await dataAt(node, 'totals/steps'), name).toEqual({ walked: 11_111 })
    await device.close()
  }
})

test('a restored node stays paused until its device has returned the effects of a lost call', async () => {
  const folder = await unpack('restored')
  const node = await startHall(folder)
  await expect(transact(node)).rejects.toMatchObject(PAUSED)
  expect(await (await callAsBob(node, 'book/*', 'B2')).json()).toMatchObject(PAUSED)

  const cy = await openDevice(folder, 'cy', 'cy', node)
  await expect.poll(() => cy.sync.state).toMatchObject({ online: true, setAside: 3, pending: 2 })
  expect(await recover(node, '--resume')).toMatchObject({ code: 1 })
  expect(await recover(node, '--devices', '--trust', 'cy', '--wait')).toMatchObject({
    code: 0,
  })
  expect(await dataAt(node, 'seats/B2')).toEqual({ ticket: 2, by: 'cy' })

  await expect.poll(() => recover(node, '--resume')).toMatchObject({ code: 0 })
  await cy.sync.caughtUp()
  expect(await dataAt(node, 'seats/B3')).toEqual({ ticket: 3, by: 'cy', note: 'late' })
})

test('without a resume, the pause lasts 30 days', async () => {
  const early = await startHall(await unpack('restored', THEN_MS + 29 * DAY_MS))
  await expect(transact(early)).rejects.toMatchObject(PAUSED)
  await early.close()

  const late = await startHall(await unpack('restored', THEN_MS + 31 * DAY_MS))
  await transact(late)
  expect(await dataAt(late, 'probe')).toBe(1)
})

test('a new restore of the backup has its call, and is paused', async () => {
  const folder = await unpack('restored')
  const data = join(scratchDir(), 'data')
  expect(await run(['restore', join(folder, 'backup'), '--data', data])).toMatchObject({ code: 0 })
  const node = await startHall(folder, data)
  expect(await node.state.keys('seats/*')).toEqual(['seats/B1'])
  await expect(transact(node)).rejects.toMatchObject(PAUSED)
})
