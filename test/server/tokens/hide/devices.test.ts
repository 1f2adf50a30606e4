import { expect, onTestFinished, test } from 'vitest'
import { defineAction, runAction } from '../../../../src/client.ts'
import { toText } from '../../../../src/client/offline/storage/text.ts'
import { LinkProxy } from '../../../../src/testing.ts'
import { connected, untilOnline } from '../../../client/connected.ts'
import { LastingEngine } from '../../../client/offline/lasting.ts'
import { statusWith, tokenOf } from '../../../features/users/fleet.ts'
import { directory } from '../../directory.ts'
import { firm, HIDDEN, PARTS, PUMP, readStored, SHOWN, untilRole } from './firm.ts'

type Part = { stock: number; cents?: number }

const sell = defineAction()({
  async run(read, _args, { refuse }) {
    const { stock, cents } = (await read.get<Part>(PUMP))!.data
    if (!cents) refuse('the part has no price')
    return [{ op: 'patch', path: PUMP, data: { stock: stock - 1 } }]
  },
})

const restock = defineAction()({
  async run(read) {
    const { stock } = (await read.get<Part>(PUMP))!.data
    return [{ op: 'patch', path: PUMP, data: { stock: stock + 10 } }]
  },
})

/** Starts the firm, and Ada's device behind a line that can be cut. */
async function withPhone(keep = [PARTS]) {
  const scene = await firm({ actions: { 'firms/*/sell/*': sell, 'firms/*/restock/*': restock } })
  const line = await LinkProxy.open(scene.node.url)
  onTestFinished(() => line.close())
  const options = { token: tokenOf('ada'), offline: 'app', keep, directory: await directory() }
  const open = () => connected(line.url, options)
  const phone = open()
  await phone.sync.caughtUp()
  return { ...scene, line, open, phone }
}

test('a device refuses queries by a hidden field, also after a reload without a connection', async () => {
  const { line, open, phone } = await withPhone()
  await phone.close()
  line.cut()
  const reloaded = open()
  await expect(reloaded.list(PARTS, { where: { cents: null } })).rejects.toMatchObject(HIDDEN)
  await expect(reloaded.count(PARTS, { sum: 'cents' })).rejects.toMatchObject(HIDDEN)
  const watch = reloaded.watch(PARTS, { orderBy: 'cents' })
  const total = reloaded.watchCount(PARTS, { sum: ['stock', 'cents'] })
  await expect.poll(() => [watch.failure, total.failure]).toMatchObject([HIDDEN, HIDDEN])
  expect(await reloaded.count(PARTS, { sum: 'stock' })).toMatchObject({ sum: 1 })
})

test('an action that reads a hidden field gives no guess, and the node runs it', async () => {
  const { node, line, open, phone } = await withPhone()
  line.cut()
  await untilOnline(phone, false)
  await runAction(phone, 'firms/x/restock/*', restock, {})
  expect(await runAction(phone, 'firms/x/sell/*', sell, {})).toMatchObject({ outcome: 'pending' })
  expect((await phone.get(PUMP))!.data).toEqual({ ...SHOWN, stock: 11 })
  await phone.close()
  line.heal()
  await open().sync.caughtUp()
  expect(await readStored(node)).toEqual({ ...SHOWN, stock: 10, cents: 700 })
})

test('an action that copies hidden fields gives no guess, unless it has a guess of its own', async () => {
  const { line, phone } = await withPhone()
  line.cut()
  await untilOnline(phone, false)
  const copy = defineAction()({
    async run(read, _args, { refuse }) {
      const part = { ...(await read.get<Part>(PUMP))!.data }
      if (!part.cents) refuse('the part has no price')
      return []
    },
  })
  expect(await runAction(phone, 'firms/x/sell/*', copy, {})).toMatchObject({ outcome: 'pending' })
  const guess: typeof copy.run = async (read) => [
    { op: 'set', path: PUMP, data: { ...(await read.get<Part>(PUMP))!.data, stock: 0 } },
  ]
  await runAction(phone, 'firms/x/sell/*', { ...copy, guess }, {})
  expect((await phone.get(PUMP))!.data).toEqual({ ...SHOWN, stock: 0 })
})

test.each([
  ['keeps the price', 'archive', { ...SHOWN, cents: 700 }],
  ['is refused if the new path would show the price', 'notes', null],
])('a move that was queued before a promotion %s', async (_, folder, expected) => {
  const { node, line, open, phone, giveAda } = await withPhone()
  const path = `firms/x/${folder}/pump`
  line.cut()
  await untilOnline(phone, false)
  await phone.batch([
    { op: 'delete', path: PUMP },
    { op: 'set', path, data: SHOWN },
  ])
  await phone.close()
  await giveAda('office:x')
  await expect.poll(() => statusWith(node, tokenOf('ada'), 'firms/x/wages/*')).toBe(200)
  line.heal()
  await open().sync.caughtUp()
  expect(await readStored(node, path)).toEqual(expected)
  expect(await readStored(node)).toEqual(expected ? null : { ...SHOWN, cents: 700 })
})

test('a demotion removes the price of an entry that was the last of a page', async () => {
  const { node, giveAda } = await firm()
  const engine = new LastingEngine()
  const storage = async (name: string) => (name.endsWith('app') ? engine : new LastingEngine())
  const phone = connected(node.url, { token: tokenOf('ada'), offline: 'app', storage })
  const readRows = async () => {
    await phone.sync.caughtUp()
    return toText(await engine.read(['copies'], ({ copies }) => copies.all()))
  }
  await giveAda('office:x')
  await untilRole(phone, 'office:x')
  await phone.list(PARTS, { limit: 1 })
  expect(await readRows()).toMatch(/"last":.*cents/)
  await giveAda('tech:x')
  await untilRole(phone, 'tech:x')
  expect(await readRows()).not.toContain('cents')
})

test('a set that was queued before a promotion keeps the price', async () => {
  const { node, line, open, phone, giveAda } = await withPhone()
  line.cut()
  await untilOnline(phone, false)
  await phone.set(PUMP, { ...SHOWN, stock: 5 })
  await phone.close()
  await giveAda('office:x')
  await expect.poll(() => statusWith(node, tokenOf('ada'), 'firms/x/wages/*')).toBe(200)
  line.heal()
  const promoted = open()
  await promoted.sync.caughtUp()
  expect((await promoted.get(PUMP))!.data).toEqual({ ...SHOWN, stock: 5, cents: 700 })
})

test.each([
  ['kept', [PARTS]],
  ['cached', []],
])('a change of role shows and removes the price of a %s entry', async (_, keep) => {
  const { line, phone, giveAda } = await withPhone(keep)
  const dear = phone.watch(PARTS, { where: { cents: { gt: 1 } } })
  await expect.poll(() => dear.failure).toMatchObject(HIDDEN)
  await giveAda('office:x')
  await untilRole(phone, 'office:x')
  await expect.poll(() => dear.value?.[0]?.data).toEqual({ ...SHOWN, cents: 700 })
  expect(dear.failure).toBeUndefined()
  await giveAda('tech:x')
  await untilRole(phone, 'tech:x')
  await phone.sync.caughtUp()
  expect([dear.value, dear.failure]).toMatchObject([undefined, HIDDEN])
  line.cut()
  await untilOnline(phone, false)
  expect((await phone.get(PUMP))!.data).toEqual(SHOWN)
})

test("a device shows no migration's default in place of a hidden field, so it can save what it has read", async () => {
  const migrations = { 'firms/*/parts/*': [{ to: 'cents', default: 0 }] }
  const { node } = await firm({ migrations })
  const options = {
    token: tokenOf('ada'),
    offline: 'app',
    keep: [PARTS],
    migrations,
    directory: await directory(),
  }
  for (const stock of [2, 3]) {
    const phone = connected(node.url, options)
    if (stock === 2) await phone.sync.caughtUp()
    await phone.set(PUMP, { ...(await phone.get<Part>(PUMP))!.data, stock })
    await phone.sync.caughtUp()
    expect(await readStored(node)).toEqual({ ...SHOWN, stock, cents: 700 })
    await phone.close()
  }
})
