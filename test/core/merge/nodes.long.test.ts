import { cp } from 'node:fs/promises'
import { expect, test } from 'vitest'
import type { Conflict, Filter, Server } from '../../../src/index.ts'
import { restoreBackup } from '../../../src/assembly/restore.ts'
import { writeBackup } from '../../../src/server/backup/backup.ts'
import { State } from '../../../src/state/state.ts'
import { directory } from '../../server/directory.ts'
import { runningNode } from '../../server/running.ts'
import { Loop, type LoopNode, loopNode, put } from '../../sync/loop.ts'
import { after, cutOff, inStep, LAMP, merge, released, SALE } from './fleet.ts'
import { PATH } from './shop.ts'

const sell = (node: LoopNode) => new State(node).patch(PATH, '{"left":-1}', { form: 'add' })

test('edits and sales of two shops are all kept, and history and status show them', async () => {
  const office = await runningNode({ id: 'office', history: { 'stock/*': 10 } })
  // So much travels in parts.
  const lamp = { ...LAMP, photo: 'x'.repeat(200_000) }
  const { north, south, cutter } = await cutOff(office, {}, lamp)
  await north.state.patch(PATH, { price: 25 })
  await north.state.add(PATH, SALE)
  await south.state.patch(PATH, { shelf: null })
  const headers = { 'content-type': 'application/add+json' }
  await fetch(`${south.url}/${PATH}`, { method: 'PATCH', headers, body: JSON.stringify(SALE) })
  const watch = north.state.watch<typeof LAMP>(PATH)
  cutter.mend()
  const all = [office, north, south]
  await inStep(all, { price: 25, left: -1, photo: lamp.photo })
  await expect.poll(() => watch.value?.data.left).toBe(-1)
  expect(all.map((each) => each.status().sync.conflicts)).toEqual([0, 0, 0])
  const answer = await fetch(`${office.url}/_skerry/history/${PATH}`)
  const { versions } = (await answer.json()) as { versions: { kind: string; members: unknown }[] }
  expect(versions.map(({ kind }) => kind)).not.toContain('overruled')
  expect(versions[0]!.members).toMatchObject([
    { name: 'left', change: 'added' },
    { name: 'price', change: 'set', origin: 'north' },
    { name: 'shelf', change: 'removed', origin: 'south' },
  ])
  expect(office.status().belowZero).toEqual([{ path: PATH, member: 'left', value: -1 }])
  await office.state.add(PATH, { left: 5 })
  expect(office.status().belowZero).toEqual([])
})

test('onConflict names the field whose value lost, though the office had acknowledged it', async () => {
  const conflicts: Conflict[] = []
  const office = await runningNode({ id: 'office' })
  const onConflict = (one: Conflict) => conflicts.push(one)
  const west = await runningNode({ merge, leader: office.url, onConflict })
  const { north, cutter } = await cutOff(office)
  await inStep([west], LAMP)
  const { updated } = await west.state.patch(PATH, { price: 25, shelf: 'B2' })
  await expect.poll(() => west.store.wasAcknowledged(PATH, west.store.seq)).toBe(true)
  await expect.poll(() => north.store.time() > updated).toBe(true)
  await north.state.patch(PATH, { price: 30 })
  cutter.mend()
  await inStep([office, north, west], { price: 30, shelf: 'B2', left: 1 })
  await expect
    .poll(() => conflicts)
    .toMatchObject([
      {
        members: ['price'],
        loser: { data: '{"price":25,"shelf":"B2","left":1}' },
        winner: { data: '{"price":30,"shelf":"B2","left":1}' },
      },
    ])
})

test('a schema keeps a whole write from erasing a field, and history hides what a filter hides', async () => {
  const schema = { type: 'object', required: ['left'] }
  const read: Filter['read'] = (_, entry) => ({
    ...entry,
    data: { left: (entry.data as typeof LAMP).left },
  })
  const { state } = await runningNode({ merge, filters: { 'stock/*': { schema, read } } })
  await state.set(PATH, LAMP)
  await expect(state.set(PATH, { price: 5 })).rejects.toMatchObject({
    code: 'SKERRY_SCHEMA_VIOLATED',
  })
  await state.patch(PATH, { price: 5 })
  await state.add(PATH, SALE)
  expect((await state.history(PATH)).versions[0]!.members).toMatchObject([{ name: 'left' }])
})

test('an export that is imported again loses no addition', async () => {
  const office = await runningNode()
  const { north, cutter } = await cutOff(office)
  await north.state.add(PATH, SALE)
  await office.state.add(PATH, { left: 10 })
  const body = await (await fetch(`${office.url}/_skerry/export`)).text()
  const imported = async ({ url }: Server) =>
    (await fetch(`${url}/_skerry/import`, { method: 'POST', body })).json()
  const empty = await runningNode()
  await imported(empty)
  await inStep([office, empty], { ...LAMP, left: 11 })
  expect(await imported(office)).toMatchObject({ changed: 0 })
  cutter.mend()
  await inStep([office, north], { ...LAMP, left: 10 })
  expect(await imported(office)).toMatchObject({ changed: 0 })
})

test('a repair brings additions that are older than the version of a node that only receives', async () => {
  const loop = new Loop()
  loop.cut()
  const office = await loopNode(loop, 'office')
  const directions = new Map([['stock/*', 'push'] as const])
  const shop = await loopNode(loop, 'shop', { leader: 'office', keys: merge, directions })
  await put(shop, PATH, { left: 10 })
  await office.store.merge([(await shop.store.newest(PATH))!], { peer: '' })
  for (const node of [shop, office, office]) await sell(node)
  loop.cut(false)
  for (const { env } of [office, shop]) env.advance(5000)
  await expect.poll(() => office.store.readNow(PATH)?.data).toBe('{"left":7}')
})

test('under a key that only comes from the leader, additions from before give way', async () => {
  const loop = new Loop()
  const office = await loopNode(loop, 'office')
  const directions = new Map([['stock/*', 'pull'] as const])
  const shop = await loopNode(loop, 'shop', { leader: 'office', keys: merge, directions })
  await put(office, PATH, { left: 10 })
  await loop.settled()
  await sell(shop)
  for (const left of [9, 8, 7]) {
    for (const { env } of [office, shop]) env.advance(100)
    await sell(office)
    await loop.settled()
    expect(shop.store.readNow(PATH)?.data).toBe(`{"left":${left}}`)
  }
})

test('a node that is restored from its backup counts on, and gets back what it added since', async () => {
  const office = await runningNode()
  const [data, restored, file] = [
    await directory(),
    await directory(),
    `${await directory()}/backup`,
  ]
  const shop = await runningNode({ memory: false, data, leader: office.url })
  await office.state.set(PATH, { left: 10 })
  await inStep([shop], { left: 10 })
  await shop.state.add(PATH, SALE)
  await writeBackup(file, (await fetch(`${shop.url}/_skerry/backup`)).body!)
  await shop.state.add(PATH, SALE)
  await inStep([office], { left: 8 })
  await shop.close()
  await restoreBackup(file, restored)
  const alone = await runningNode({ memory: false, data: restored })
  expect((await alone.state.add(PATH, SALE)).data).toEqual({ left: 8 })
  await alone.close()
  await inStep([office, await runningNode({ memory: false, data: restored, leader: office.url })], {
    left: 7,
  })
})

test('an office and a shop that are both put back by hand keep the sales that another node has', async () => {
  const data = await directory()
  const elsewhere = await runningNode()
  /** Runs both nodes on a data directory, and sells one lamp once they are in sync. */
  const sellOne = async (at: string, left: number) => {
    const office = await runningNode({ memory: false, data: `${at}/office` })
    const shop = await runningNode({ memory: false, data: `${at}/shop`, leader: office.url })
    if (!(await office.state.get(PATH))) await office.state.set(PATH, { left: 10 })
    await inStep([shop], { left: left + 1 })
    await shop.state.set('stock/opened', true)
    await expect.poll(() => shop.status().sync.links[0]).toMatchObject({ unrepaired: [] })
    await expect.poll(() => shop.store.wasAcknowledged('stock/opened', shop.store.seq)).toBe(true)
    await shop.state.add(PATH, SALE)
    await inStep([office], { left })
    await elsewhere.store.merge([(await office.store.newest(PATH))!], { peer: '' })
    for (const node of [shop, office]) await node.close()
  }
  await sellOne(`${data}/live`, 9)
  await cp(`${data}/live`, `${data}/copy`, { recursive: true })
  await sellOne(`${data}/live`, 8)
  await sellOne(`${data}/copy`, 8)
  expect((await elsewhere.state.get(PATH))!.data).toEqual({ left: 7 })
})

test('a patch by a node without merge erases no sale that it has not seen', async () => {
  const conflicts: Conflict[] = []
  const office = await runningNode()
  const west = await runningNode({ leader: office.url, onConflict: (one) => conflicts.push(one) })
  const { north, cutter } = await cutOff(office, { merge: [] })
  await inStep([west], LAMP)
  await after(await west.state.add(PATH, SALE), north)
  await expect.poll(() => west.store.wasAcknowledged(PATH, west.store.seq)).toBe(true)
  await north.state.patch(PATH, { price: 25 })
  cutter.mend()
  await inStep([office, north, west], { ...LAMP, price: 25, left: 0 })
  expect(conflicts).toEqual([])
})

test('a node of 0.9.0 and a Go node get the merged data, and lose no addition', async () => {
  const office = await runningNode({ keys: merge, merge })
  const old = await released({ leader: office.url })
  const { GoPeer } = await import('../../features/pivot/go-peer.ts')
  const go = await GoPeer.start({ keys: merge, leader: new URL(office.url).host })
  const { north, south, cutter } = await cutOff(office)
  await north.state.patch(PATH, { price: 25 })
  for (const shop of [north, south]) await shop.state.add(PATH, SALE)
  await office.state.add(PATH, { left: 10 })
  await inStep([office, old], { ...LAMP, left: 11 })
  await go.synchronize()
  cutter.mend()
  const all = [office, north, south, old]
  await inStep(all, { price: 25, shelf: 'A1', left: 9 })
  expect(await go.read(PATH)).toBe('{"price":25,"shelf":"A1","left":9}')
  await old.state.set(PATH, { left: 50 })
  await inStep(all, { left: 50 })
  await Promise.all([north, south].map(({ state }) => state.add(PATH, SALE)))
  await inStep(all, { left: 48 })
  const roots = await Promise.all(all.map(async ({ store }) => (await store.digest('**')).root()))
  expect(new Set(roots).size).toBe(1)
})

test('a node of 0.9.0 takes what a filter has made of a late write, and patches on top of it', async () => {
  const write: Filter['write'] = (_path, { price, left }: typeof LAMP) => ({
    price,
    left,
    worth: price * left,
  })
  const filters = { [PATH]: { write } }
  const office = await runningNode({ filters })
  const old = await released({ leader: office.url, filters })
  const { created } = await office.state.set(PATH, LAMP)
  await office.state.patch(PATH, { price: 30 })
  const late = { kind: 'patch', path: PATH, data: '{"left":2}', stamp: created + 1n } as const
  await office.state.text.deliver('c'.repeat(32), [late])
  await inStep([office, old], { price: 30, left: 2, worth: 60 })
  expect(await old.state.text.deliver('c'.repeat(32), [late])).toEqual(['known'])
  await old.state.patch(PATH, { price: 40 })
  await inStep([office, old], { price: 40, left: 2, worth: 80 })
})
