import { readdir } from 'node:fs/promises'
import { expect, test, vi } from 'vitest'
import { createServer, type Server, type ServerOptions, type SkerryError } from '../../src/index.ts'
import { restoreBackup } from '../../src/assembly/restore.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { run } from '../cli/in-process.ts'
import { tablet } from '../client/offline/tablet.ts'
import { smallDisk } from '../faults/small-disk.ts'
import { freePort } from '../support/free-port.ts'
import { directory } from './directory.ts'
import { runningNode } from './running.ts'

const SALES = 'sales/*'
const EVICTING = { evict: { [SALES]: '1s' } }

const onDisk = async (options: ServerOptions) =>
  runningNode({ memory: false, data: await directory(), ...options })
const officeAt = async (options: ServerOptions = {}) => onDisk({ id: 'office', ...options })
const shopOf = ({ url }: { url: string }, options: ServerOptions = {}) =>
  onDisk({ id: 'shop', leader: url, pushKey: [SALES], ...options })

const sales = async ({ state }: Server) => (await state.keys(SALES)).map((path) => path.slice(6))
const findings = (node: Server) => node.status().fleet[0]!.findings ?? []
const kinds = (node: Server) => findings(node).map(({ kind }) => kind)

test('an evicted entry is removed from watches, indexes, history and devices, but does not count as deleted', async () => {
  const [office, onChange] = [await officeAt(), vi.fn()]
  const shop = await shopOf(office, {
    ...{ ...EVICTING, index: { [SALES]: ['till'] }, history: { [SALES]: 5 } },
    filters: { [SALES]: { onChange } },
  })
  const till = await tablet({ keep: [SALES] }).visit(shop)
  const sizes: number[] = []
  shop.state.watch(SALES, ({ length }) => void sizes.push(length))
  await shop.state.set('other/1', 1)
  for (const cents of [1, 2]) await shop.state.set('sales/1', { till: 7, cents })
  const { cursor } = await shop.state.text.feed.page(SALES, {})
  await expect.poll(() => sizes.slice(-2)).toEqual([1, 0])
  expect((await shop.state.count(SALES, { where: { till: 7 } })).count).toBe(0)
  expect((await shop.state.history('sales/1')).versions).toEqual([])
  expect((await shop.state.text.feed.page(SALES, { after: cursor })).changes).toEqual([])
  await expect.poll(() => till.list(SALES)).toEqual([])
  expect([await shop.store.newest('sales/1'), onChange.mock.calls.length]).toEqual([undefined, 2])
  expect([await sales(office), await shop.state.keys('other/*')]).toEqual([['1'], ['other/1']])
  expect(shop.status().sync.eviction).toMatchObject([{ glob: SALES, ageMs: 1000, evicted: 1 }])
})

test('a follower refers a revert of evicted entries to its leader, where it succeeds', async () => {
  const history = { [SALES]: 1 }
  const office = await officeAt({ history })
  const shop = await shopOf(office, { ...EVICTING, history })
  await shop.state.set('sales/1', { cents: 100 })
  await expect.poll(() => sales(office)).toEqual(['1'])
  const time = shop.store.time() / 1_000_000n + 1n
  await expect.poll(() => shop.store.time() / 1_000_000n > time).toBe(true)
  const since = new Date(Number(time)).toISOString()
  await shop.state.set('sales/1', { cents: 1 })
  await expect.poll(() => sales(shop)).toEqual([])
  const revert = ({ url }: Server, glob = SALES) =>
    run(['revert', glob, '--since', since, '--url', url])
  const { code, stderr } = await revert(shop)
  expect([code, stderr]).toEqual([1, expect.stringMatching(/evicted .* sales.*at its leader/)])
  expect((await revert(shop, 'other/*')).stderr).toMatch(/^No write matches/)
  expect((await revert(office)).code).toBe(0)
  expect((await office.state.get('sales/1'))!.data).toEqual({ cents: 100 })
})

test('a consumer of the feed that has missed an evicted entry has to start over', async () => {
  const shop = await shopOf(await officeAt(), EVICTING)
  const { cursor } = await shop.state.text.feed.page(SALES, {})
  await shop.state.set('sales/1', 1)
  await expect.poll(() => sales(shop)).toEqual([])
  await expect(shop.state.text.feed.page(SALES, { after: cursor })).rejects.toMatchObject({
    code: 'SKERRY_CURSOR_GONE',
  })
})

test('an entry is kept and reported while the leader has deleted it or lacks its file', async () => {
  const [office, data] = [await officeAt({ maxFileBytes: 100 }), await directory()]
  const first = await shopOf(office, { data })
  const photoOf = (size: number) => first.putFile(new Blob(['x'.repeat(size)]))
  const [small, large] = [await photoOf(10), await photoOf(1000)]
  await first.state.set('sales/deleted', 1)
  await first.state.set('sales/corrected', 1)
  await first.state.set('sales/small', { photo: small })
  await first.state.set('sales/large', { photo: large })
  await expect.poll(() => sales(office)).toHaveLength(4)
  await first.close()
  await office.state.delete('sales/deleted')
  await office.state.set('sales/corrected', 2)
  const shop = await shopOf(office, { data, ...EVICTING, fileTtlMs: 1000 })
  await expect.poll(() => sales(shop)).toEqual(['deleted', 'large'])
  const finding = () => findings(shop).find(({ kind }) => kind === 'evict')?.says
  await expect.poll(finding).toContain('keeps 2 old entries')
  const files = async () => (await readdir(`${data}/files`, { recursive: true })).join()
  await expect.poll(files).not.toContain(small.$file)
  expect(await files()).toContain(large.$file)

  await office.state.set('sales/deleted', 1)
  await shop.state.delete('sales/large')
  await expect.poll(async () => [await sales(shop), finding()]).toEqual([[], undefined])
})

test('a restore from a backup that lacks evicted entries is reported until it is accepted, also across restarts', async () => {
  const [port, backup, data] = [await freePort(), `${await directory()}/b`, await directory()]
  let office = await officeAt({ port })
  const shop = await shopOf(office, EVICTING)
  await office.backupTo(backup)
  await shop.state.set('sales/1', 1)
  await expect.poll(() => sales(shop)).toEqual([])
  await office.close()
  await restoreBackup(backup, data)
  const status = async () => {
    await expect.poll(() => office.status().sync.links.some(({ open }) => open)).toBe(true)
    return (await run(['status', '--url', office.url])).stdout
  }
  for (let starts = 0; starts < 2; starts++) {
    office = await officeAt({ port, data })
    expect(await status()).toContain('lacks entries that shop has evicted, up to sales/1')
    if (starts === 1) await run(['recover', '--done', '--accept-loss', '--url', office.url])
    await office.close()
  }
  office = await officeAt({ port, data })
  expect(await status()).not.toContain('evicted')
})

test('a follower whose disk is full accepts writes again after a restart with --evict', async (context) => {
  const disk = smallDisk(32)
  if (disk === undefined) return context.skip('a small file system can only be mounted as root')
  const [office, data] = [await officeAt(), `${disk}/data`]
  const full = await shopOf(office, { data })
  const sell = ({ state }: Server) =>
    state.batch(
      Array.from({ length: 50 }, () => ({ op: 'push', path: SALES, data: 'x'.repeat(2000) })),
    )
  let sold = 0
  await expect(async () => {
    for (let tries = 0; tries < 1000; tries++) {
      try {
        await sell(full)
        sold += 50
      } catch (error) {
        // A write may still fit after a failed one, until only the reserve for deletes is left.
        if (!['SKERRY_WRITE_FAILED', 'SKERRY_STORE_FAILED'].includes((error as SkerryError).code))
          throw error
      }
    }
  }).rejects.toMatchObject({ code: 'SKERRY_STORE_FULL' })
  await full.close()
  const shop = await shopOf(office, { data, ...EVICTING })
  await expect.poll(async () => (await shop.state.count(SALES)).count).toBe(0)
  await expect.poll(() => sell(shop)).toHaveLength(50)
  await expect.poll(async () => (await office.state.count(SALES)).count).toBe(sold + 50)
})

test('a replacement node fetches only the entries that it would not evict', async () => {
  const office = await officeAt()
  const old = await shopOf(office)
  await old.state.set('sales/new', 1)
  await expect.poll(() => sales(office)).toEqual(['new'])
  await old.close()
  const created = office.store.time() - 2n * 3_600_000_000_000n
  const entries = Array.from({ length: 3000 }, (_, n) => {
    return {
      path: `sales/${n}`,
      created,
      updated: 0n,
      origin: 'shop',
      data: `"${'x'.repeat(999)}"`,
    }
  })
  await office.store.merge(entries, { peer: 'shop' })
  const shop = await shopOf(office, { evict: { [SALES]: '1h' }, compress: 'never' })
  await expect.poll(() => shop.status().sync.links[0]?.pushed).toEqual([SALES])
  await expect.poll(() => sales(shop)).toEqual(['new'])
  await expect.poll(() => shop.status().sync.links[0]?.pushed).toEqual([SALES])
  expect(shop.store.seq).toBe(1)
})

test('nothing is evicted if the leader keeps its data in memory only', async () => {
  const shop = await shopOf(await runningNode({ id: 'office' }), EVICTING)
  await shop.state.set('sales/1', 1)
  await expect
    .poll(() => findings(shop)[0]?.says)
    .toBe(`evicts nothing of ${SALES}: office keeps its data in memory only.`)
  expect(await sales(shop)).toEqual(['1'])
})

test('nothing is evicted while another node shares the entries, until it is forgotten', async () => {
  const [office, data] = [await officeAt(), await directory()]
  const first = await shopOf(office, { data })
  const spare = await onDisk({ id: 'spare', peers: [first.url] })
  await first.state.set('sales/1', 1)
  await expect.poll(() => sales(spare)).toEqual(['1'])
  await Promise.all([spare.close(), first.close()])
  const shop = await shopOf(office, { data, ...EVICTING })
  await expect.poll(() => kinds(shop)).toContain('evict')
  expect(await sales(shop)).toEqual(['1'])
  await run(['forget', 'spare', '--url', shop.url])
  await expect.poll(() => sales(shop)).toEqual([])
})

test('additions of a device to an evicted counter reach the leader, and erase no earlier ones', async () => {
  let sleptMs = 0
  const env = {
    ...machineEnv,
    sleptMs: () => sleptMs,
    now: () => machineEnv.now() + BigInt(sleptMs) * 1_000_000n,
  }
  const start = async (options: ServerOptions) =>
    runningNode(
      { memory: false, data: await directory(), tombstoneTtlMs: 600_000, ...options },
      env,
    )
  const office = await start({ id: 'office' })
  const shop = await start({ id: 'shop', leader: office.url, pushKey: [SALES], ...EVICTING })
  await shop.state.set('sales/total', { n: 0 })
  await shop.state.add('sales/total', { n: 1_000_000 })
  await expect.poll(() => sales(shop)).toEqual([])
  const outcomes = []
  // The first rows grow older than tombstones do, and would fold into a tally.
  for (const length of [200, 200, 50]) {
    const now = shop.store.time()
    const additions = Array.from({ length }, (_, n) => {
      return { kind: 'add', path: 'sales/total', data: '{"n":1}', stamp: now + BigInt(n) } as const
    })
    outcomes.push(...(await shop.state.text.deliver('d'.repeat(32), additions)))
    if (length > 50) sleptMs += 310_000
  }
  const written = outcomes.filter((outcome) => outcome === 'written').length
  expect(written).toBeGreaterThanOrEqual(400)
  expect(outcomes.at(-1)).toMatchObject({ code: 'SKERRY_NOT_FOUND' })
  const total = async () => (await office.state.get('sales/total'))?.data
  await expect.poll(total).toEqual({ n: 1_000_000 + written })
})

test.each([EVICTING, { evict: { [SALES]: '1d' } }, {}])(
  'an evicted entry that a forgotten node brings back is not deleted at the leader, with %j',
  async (later) => {
    const [office, port] = [await officeAt(), await freePort()]
    const [data, spareData] = [await directory(), await directory()]
    const settings = { data, port, leaderWins: ['**'] }
    const first = await shopOf(office, settings)
    const startSpare = () =>
      onDisk({ id: 'spare', leader: first.url, keys: [SALES], data: spareData })
    const spare = await startSpare()
    await first.state.set('sales/1', 1)
    await expect.poll(() => sales(spare)).toEqual(['1'])
    await expect.poll(() => spare.store.checkpoint('shop', SALES)?.seq).toBe(first.store.seq)
    await Promise.all([spare.close(), first.close()])
    const evicting = await shopOf(office, { ...settings, ...EVICTING })
    await run(['forget', 'spare', '--url', evicting.url])
    await expect.poll(() => sales(evicting)).toEqual([])
    await evicting.close()
    const shop = await shopOf(office, { ...settings, ...later })
    // As the purge of any tombstone leaves it.
    await shop.store.raiseHorizons([{ key: '**', stamp: shop.store.time() }])
    await startSpare()
    await expect.poll(() => shop.store.newest('sales/1')).toMatchObject({ data: '1' })
    expect([await sales(office), shop.store.withheldCount]).toEqual([['1'], 0])
  },
)

test.each([
  [{ 'notes/*': '1d' }, 'only entries under a pattern of --push-key'],
  [{ [SALES]: '90' }, 'an age with the unit'],
  [{ [SALES]: 90 }, 'an age with the unit'],
  [{ [SALES]: '0d' }, 'an age with the unit'],
  [{ [SALES]: '1d', 'sales/a': '2d' }, 'overlaps'],
])('the option evict refuses %o', async (evict, why) => {
  const options = { memory: true, leader: '127.0.0.1:1', pushKey: [SALES], evict }
  await expect(createServer(options as never)).rejects.toThrow(why)
})
