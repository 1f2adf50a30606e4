import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Webhook } from 'standardwebhooks'
import { describe, expect, test } from 'vitest'
import { type Client, connect } from '../../src/client.ts'
import { createServer, type ServerOptions } from '../../src/index.ts'
import { scratchDir } from '../cli/command.ts'
import { run } from '../cli/in-process.ts'
import { all } from '../events/trio.ts'
import { stopAt } from '../features/migrations/scene.ts'
import { fileWith, receiver } from '../features/webhooks/receiver.ts'
import { freePort } from '../support/free-port.ts'
import { BACKUP_IDENTITY, ENCRYPTION, WEBHOOK_SECRET } from './5e9ff9c4/fake-keys.ts'
import { releasedClient } from './builds.ts'
import { delivered, expectStoredFile, opened } from './devices.ts'
import { countingDirectory, expected } from './directory.ts'
import { CENTURY_MS, dataAt, expectFile, listening } from './stored.ts'

// Opens what 0.5.0 was the first to store: migrations, webhooks, encryption, and the indexes of a device.

const COMMIT = '5e9ff9c4'

/** The options that the data was made with, apart from the webhook. */
const DEPOT: ServerOptions = {
  id: 'depot',
  cluster: { name: 'depots', slots: 64 },
  events: { replicationFactor: 1, interval: 'P1D' },
  tombstoneTtlMs: CENTURY_MS,
  feedKeepMs: CENTURY_MS,
  migrations: {
    'vans/*': [{ from: 'driver', to: 'crew.driver', retired: true }],
    'stops/*': [
      {
        from: 'done',
        to: 'status',
        values: [
          [true, 'delivered'],
          [false, 'open'],
          [false, 'failed'],
        ],
      },
      { from: 'address', to: 'place.street' },
      { to: 'priority', default: 'normal' },
    ],
  },
}

async function depotOn(data: string, port = 0) {
  const { hook, requests } = await receiver()
  const books = { path: 'sales/*', url: hook.url, secretFile: fileWith(WEBHOOK_SECRET) }
  return {
    node: await listening(createServer({ ...DEPOT, data, port, webhooks: { books } })),
    requests,
  }
}

const storedData = () => countingDirectory('data', COMMIT)
const tabletFolder = async (kind: string) => join(await countingDirectory('tablets', COMMIT), kind)
const idsOf = (entries: readonly { index: string }[]) => entries.map(({ index }) => Number(index))

async function restoredData(): Promise<string> {
  const data = join(scratchDir(), 'data')
  const restore = ['restore', await countingDirectory('backup', COMMIT), '--data', data]
  expect((await run(restore)).stderr).toContain('--identity')
  expect(await run([...restore, '--identity', fileWith(BACKUP_IDENTITY)])).toMatchObject({
    code: 0,
  })
  return data
}

describe.each([
  ['a directory', storedData],
  ['an encrypted backup', restoredData],
])('%s of 0.5.0', (_, data) => {
  test('keeps its entries and its file, and finishes its migration', async () => {
    const { node } = await depotOn(await data())
    await expect
      .poll(() => node.status().fleet[0]!.migrations!.find(({ pattern }) => pattern === 'stops/*'))
      .toMatchObject({ left: 0, unconverted: 1 })
    expect(await node.state.list('*/*')).toHaveLength(912)
    await expectFile(node, 'jobs/1')

    const stops = (await node.state.list('stops/*')).filter(({ index }) => index !== 'odd')
    expect(stops).toHaveLength(600)
    for (const { index, data } of stops) {
      const [street, done] = [`Quay ${index}`, Number(index) % 2 === 0]
      const status = done ? 'delivered' : 'open'
      expect(data).toMatchObject({
        done,
        status,
        address: street,
        place: { street },
        priority: 'normal',
      })
    }

    // The stored checksums tell which field of each pair a write has changed.
    await node.state.set('stops/3', {
      ...(await stopAt(node, 3)),
      done: true,
      place: { street: 'Pier 3' },
    })
    expect(await stopAt(node, 3)).toMatchObject({ status: 'delivered', address: 'Pier 3' })

    for (const van of await node.state.list('vans/*')) expect(van.data).not.toHaveProperty('driver')
    expect(await dataAt(node, 'vans/1')).toMatchObject({ crew: { driver: 'ada' } })
    expect(await dataAt(node, 'vans/2')).toMatchObject({ crew: { driver: 'cy' } })
  })

  test('resumes its webhook at the refused change, with the same ids', async () => {
    const { node, requests } = await depotOn(await data())
    await node.state.set('sales/last', 1)
    await expect.poll(() => requests.at(-1)?.body).toContain('sales/last')
    const sent = requests.slice(0, -1).map(({ body, headers }) => ({
      id: headers['webhook-id'],
      body: new Webhook(WEBHOOK_SECRET).verify(body, headers),
    }))
    expect(sent).toEqual(JSON.parse(await expected('-webhook.json', `${COMMIT}/`)))
  })

  test('keeps its events, and resumes its consumer at the failed batch', async () => {
    const { node } = await depotOn(await data())
    const handled: unknown[] = []
    node.events.consumeBatches(
      'billing',
      (batch) => handled.push(...batch.map(({ event }) => event)),
      { batchSize: 4, from: '' },
    )
    await expect.poll(() => handled).toEqual([9, 10, 11, 12, 13, 14].map((bill) => ({ bill })))
    expect(await all(node.events.scan())).toHaveLength(14)
  })
})

test.each([
  ['key', 1, { key: () => new Uint8Array(32) }],
  ['passphrase', 599, { passphrase: () => 'another passphrase' }],
] as const)(
  'a tablet of 0.5.0 with a %s works offline, and delivers once',
  async (kind, stop, wrong) => {
    const [port, directory] = [await freePort(), await tabletFolder(kind)]
    const options = {
      offline: 'tablet',
      directory,
      keep: ['jobs/*', 'vans/*'],
      encryption: ENCRYPTION[kind],
    }
    const locked = opened(connect, port, { ...options, encryption: wrong })
    await expect(locked.list('jobs/*')).rejects.toMatchObject({
      code: 'SKERRY_ENCRYPTION_KEY_WRONG',
    })
    await locked.close()

    const first = opened(connect, port, options)
    expect(idsOf(await first.list('jobs/*')).toSorted()).toEqual([1, 2])
    await expectStoredFile(first, 'jobs/1')
    expect(first.sync.state).toMatchObject({ pending: 5, files: { unsent: 1 } })

    const { node } = await depotOn(await storedData(), port)
    const copy = async () =>
      opened((await releasedClient('c1dcbf44')).connect, port, {
        ...options,
        directory: await tabletFolder(kind),
      })
    for (const next of [() => first, copy]) {
      const tablet = await next()
      await delivered(tablet)
      expect(tablet.sync.state).toMatchObject({ pending: 0, refused: [] })
      expect(idsOf(await tablet.list('jobs/*')).toSorted()).toEqual([1, 2, 3])
      expect(await dataAt(node, `vans/${kind}`)).toEqual({ fuel: 44, crew: { driver: 'bob' } })
      expect(await stopAt(node, stop)).toMatchObject({ done: true, status: 'delivered' })
      expect(await node.state.get(`drafts/${kind}`)).toBeNull()
      await expectFile(node, `proofs/${kind}`)
      await tablet.close()
    }
    for (const file of readdirSync(directory))
      expect(readFileSync(join(directory, file), 'latin1'), file).not.toMatch(
        /"(jobs|vans|proofs)\/|"fuel/,
      )
  },
)

test('a tablet of 0.5.0 with stored indexes answers queries, before and after a sync', async () => {
  const [port, directory] = [await freePort(), await tabletFolder('indexed')]
  const open = () => opened(connect, port, { offline: 'tablet', directory, keep: ['articles/*'] })
  // All queries start at once, while the entries are still loading.
  const answersOf = async (tablet: Client) => {
    const find = async (query: object) => idsOf(await tablet.list('articles/*', query))
    const codes = ['4006007', '5000007', '4006008', '5000008', '4006043']
    const [byBarcode, cheapest, { count }] = await Promise.all([
      Promise.all(codes.map((barcode) => find({ where: { barcode } }))),
      find({ orderBy: 'price', limit: 3 }),
      tablet.count('articles/*'),
    ])
    return { byBarcode, cheapest, count }
  }
  const tablet = open()
  expect(await answersOf(tablet)).toEqual({
    byBarcode: [[7], [], [], [8], []],
    cheapest: [9, 300, 86],
    count: 299,
  })

  const { node } = await depotOn(await storedData(), port)
  await delivered(tablet)
  expect(await dataAt(node, 'articles/9')).toMatchObject({ price: 0 })
  await tablet.close()
  await node.close()
  expect(await answersOf(open())).toEqual({
    byBarcode: [[], [7], [], [8], []],
    cheapest: [9, 86, 129],
    count: 298,
  })
})
