import { readFile, writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { timestampOf } from '../../../src/core/entry.ts'
import { hashPassword, type Server, type ServerOptions } from '../../../src/index.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { runAnswering } from '../../cli/answering.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { ALL_IS_WELL, Office } from '../../cli/office.ts'
import { meet, PATH, shop, type Shop, Till } from '../../core/merge/shop.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { LAMP, history, moment, office, mistakeAt, failsFor } from './revert-scene.ts'

test('the command shows what it will do, asks, keeps later work, and does nothing twice', async () => {
  const { node, state, command, held } = await office()
  const { created } = (await state.get('stock/rug'))!
  await state.set(PATH, { price: 1 })
  await state.delete('stock/rug')
  await state.set('stock/typo', {})
  const args = command('--until', await moment(node))
  await state.add(PATH, { left: -2 })
  await state.patch(PATH, { name: 'Lamp' })
  const { seq } = node.store
  const [dry, refused] = [await run([...args, '--dry-run']), await runAnswering('n', args)]
  for (const said of [dry.stdout, refused.stderr]) {
    expect(said).toContain(
      `restored\t${PATH}\tprice, left\n\nundeleted\tstock/rug\n\ndeleted\tstock/typo\n`,
    )
    expect(said).toMatch(/counters among these numbers: price, left.*1 deleted entry/s)
  }
  expect([dry.code, refused.code, node.store.seq]).toEqual([0, 1, seq])
  expect((await runAnswering('y', args)).code).toBe(0)
  expect(await held()).toEqual({ lamp: { price: 10, left: 98, name: 'Lamp' }, rug: LAMP })
  expect((await state.get('stock/rug'))!.created).toBe(created)
  expect(await run(args)).toMatchObject({
    code: 0,
    stdout: 'No change of that period is left to revert.\n',
    stderr: '',
  })
})

test('revert lists the paths that it cannot restore, restores the others, and exits with 1', async () => {
  const { node, state, command, held } = await office({ unique: { 'stock/*': ['name'] } })
  await state.set('notes/1', 'right')
  await state.set('stock/pot', { name: 'Pot' })
  const since = await moment(node)
  await state.set('notes/1', 'wrong')
  await state.delete('stock/*')
  const until = await moment(node)
  await state.set('stock/pan', { name: 'Pot' })
  const { code, stdout } = await run(command('--since', since, '--until', until))
  expect(stdout).toMatch(/left\tnotes\/1\n\tthe history lacks.*refused\tstock\/pot\n\t.*name/s)
  expect([code, await held()]).toEqual([1, { lamp: LAMP, rug: LAMP, pan: { name: 'Pot' } }])
})

test('a period that holds only a revert is explained, and the advice brings the entries back', async () => {
  const { node, state, command, held } = await office()
  await state.patch(PATH, { price: 11 })
  await state.set('stock/vase', LAMP)
  const [right, since] = [await held(), await moment(node)]
  await run(command())
  const { code, stderr } = await run(command('--since', since))
  expect([code, stderr]).toEqual([
    1,
    expect.stringMatching(/^At 2 paths, the period holds only a revert.*--restore/),
  ])
  const { stdout } = await run(['history', 'stock/*', '--since', since, '--url', node.url])
  for (const path of new Set(stdout.match(/stock\/\w+/g))) {
    const { version } = (await state.history(path)).versions[1]!
    await run(['history', path, '--restore', version, '--url', node.url])
  }
  expect(await held()).toEqual(right)
})

test('if two nodes each revert one of two overlapping mistakes, one of them fails and lists the path', async () => {
  const leader = await Office.open({ history })
  const nodes = [leader.server, await leader.shop('north', { history, keys: ['stock/*'] })]
  const shared = async (path: string, price: number) => {
    for (const { state } of nodes)
      await expect.poll(async () => (await state.get(path))?.data).toEqual({ price })
  }
  const write = async (node: Server, path: string, price: number) => {
    const since = await moment(node)
    await node.state.set(path, { price })
    const period = ['--since', since, '--until', await moment(node)]
    await shared(path, price)
    return ({ url }: Server) => run(['revert', path, ...period, '--url', url])
  }
  for (const [at, reverter] of nodes.entries()) {
    for (const author of nodes) {
      const [path, other] = [`stock/${at}-${author.store.nodeId}`, nodes[1 - at]!]
      await write(leader.server, path, 10)
      const revertFirst = await write(reverter, path, 1)
      const revertSecond = await write(author, path, 2)
      const results = [await revertFirst(reverter), await revertSecond(other)]
      expect(results.find(({ code }) => code === 1)?.stdout, path).toMatch(/stock.*at one node/s)
      if (at === 0 && author === reverter) expect(results[0]!.code).toBe(0)
      await revertFirst(other)
      await shared(path, 10)
    }
  }
})

test('a revert fails where a disconnected peer may have added to a counter or reverted before the mistake', async () => {
  const leader = await Office.open({ history: { '**': 20 } })
  const { server, state } = leader
  const keys: ServerOptions['keys'] = ['stock/*', { path: 'prices/*', direction: 'pull' }]
  const options = { id: 'north', history, data: scratchDir() }
  let north = await leader.shop('north', { ...options, keys })
  for (const path of [PATH, 'stock/rug', 'stock/pot', 'stock/vase', 'prices/lamp'])
    await state.set(path, LAMP)
  await state.add('stock/pot', { left: -1 })
  await leader.saysSoon(ALL_IS_WELL)
  const linked = await mistakeAt(server, 'stock/pot', 'patch', { left: 1 })
  expect(await linked()).toMatchObject({ code: 0 })
  const first = await mistakeAt(server, 'stock/rug', 'set', { price: 1 })
  await leader.saysSoon(ALL_IS_WELL)
  await north.close()

  north = await leader.shop('north', { ...options, leader: undefined, keys: ['stock/*'] })
  await north.state.add(PATH, { left: -1 })
  const second = await mistakeAt(north, 'stock/rug', 'set', { price: 2 })
  await first()
  expect(await second()).toMatchObject(failsFor('office'))
  const patched = await mistakeAt(server, PATH, 'patch', { left: 70 })
  const counted = await mistakeAt(server, 'stock/pot', 'set', {})
  const onlyOwn = await mistakeAt(server, 'stock/vase', 'set', {})
  const pulled = await mistakeAt(server, 'prices/lamp', 'patch', { left: 70 })
  const afterReturn = await mistakeAt(server, PATH, 'patch', { price: 70 })
  for (const revert of [patched, counted]) expect(await revert()).toMatchObject(failsFor('north'))
  for (const revert of [onlyOwn, pulled]) expect(await revert()).toMatchObject({ code: 0 })
  await north.close()

  north = await leader.shop('north', { ...options, keys })
  await expect.poll(async () => (await pulled()).stderr).toBe('')
  for (const revert of [patched, onlyOwn]) expect(await revert()).toMatchObject(failsFor('north'))
  // This recomputes the revert of the counter, whose addition has either arrived late or was replaced.
  const { code, stdout } = await afterReturn()
  expect([code, stdout]).toEqual([
    1,
    expect.stringMatching(
      /^restored\tstock\/lamp\t[^]*(at or behind north may be missing|the counter left were concurrent)/,
    ),
  ])
  expect((await state.get(PATH))!.data).toMatchObject({ price: LAMP.price })
  expect((await run(['history', PATH, '--url', north.url])).stdout).toContain('99')
  await state.patch(PATH, { left: 99 })
  expect(await patched()).toMatchObject({ code: 0 })
})

test('a revert needs the permissions to write and delete, and the history says who reverted and when', async () => {
  const tokenFile = await tokenFileOf({
    boss: [{ verbs: ['read', 'write', 'delete', 'admin'] }],
    auditor: [{ verbs: ['read', 'admin'] }],
  })
  const { node, state, command } = await office({ tokenFile })
  await state.set(PATH, {})
  await state.add(PATH, { left: -1 })
  const as = (name: string, ...flags: string[]) =>
    run(command('--token', `${name}-0123456789abcdef`, ...flags))
  expect((await as('auditor')).stderr).toContain('SKERRY_FORBIDDEN')
  expect((await as('auditor', '--dry-run')).stdout).toContain(PATH)
  const before = node.store.time()
  await as('boss')
  const { entry } = (await state.text.history(PATH)).versions[0]!
  expect([entry, timestampOf(entry) >= before]).toEqual([
    expect.objectContaining({ by: 'boss' }),
    true,
  ])
})

test('history --by ignores case, and revert --by only reports an author in another case', async () => {
  const { node, command, held } = await office()
  for (const [path, by] of [
    [PATH, 'Zo\u00eb'],
    ['stock/rug', 'ZO\u00cb'],
  ] as const) {
    const entry = { ...(await node.store.read(path))!, updated: node.store.time(), data: '0', by }
    await node.store.merge([{ ...entry, origin: 'shop' }], { peer: 'shop' })
  }
  const pathsBy = async (name: string) =>
    (await run(['history', '--by', name, '--url', node.url])).stdout.match(/stock\/\w+/g)?.sort()
  expect([await pathsBy('zoe\u0308'), await pathsBy('Zoe')]).toEqual([
    [PATH, 'stock/rug'],
    undefined,
  ])
  const { code, stdout } = await run(command('--by', 'zo\u00eb'))
  expect([code, stdout]).toEqual([1, expect.stringContaining('spelled differently')])
  expect(await run(command('--by', 'Zoe\u0308'))).toMatchObject({ code: 0 })
  // A repeated run succeeds too.
  expect(await run(command('--by', 'Zoe\u0308'))).toMatchObject({ code: 0 })
  expect(await held()).toEqual({ lamp: LAMP, rug: 0 })
})

test('--by with the name of a user who has another id names that id, and fails if it finds nothing', async () => {
  const permissions = [{ verbs: ['read', 'write', 'delete', 'admin'] }]
  const tokenFile = await tokenFileOf({ boss: permissions })
  const user = {
    password: await hashPassword('a long password', { ln: 2, p: 1 }),
    roles: ['clerk'],
  }
  const users = [
    { ...user, name: 'ada.king', id: 'ada' },
    { ...user, name: 'ada', id: 'ada-2' },
  ]
  const tokens = JSON.parse(await readFile(tokenFile, 'utf8')) as object
  await writeFile(
    tokenFile,
    JSON.stringify({ ...tokens, roles: { clerk: permissions }, people: users }),
  )
  const { node, command } = await office({ tokenFile })
  const entry = { ...(await node.store.read(PATH))!, updated: node.store.time(), data: '0' }
  await node.store.merge([{ ...entry, origin: 'shop', by: 'ada' }], { peer: 'shop' })
  const by = (name: string) => ['--by', name, '--token', 'boss-0123456789abcdef']
  const list = ['history', '--url', node.url]

  for (const args of [command(), command('--json'), list, [...list, '--json']]) {
    const { code, stderr } = await run([...args, ...by('Ada.King')])
    expect([code, stderr]).toEqual([1, expect.stringContaining("has the id 'ada'")])
  }
  const { code, stderr } = await run([...list, ...by('ada')])
  expect([code, stderr]).toEqual([0, expect.stringContaining("has the id 'ada-2'")])
  expect((await runAnswering('n', command(...by('ada')))).stderr).toContain("has the id 'ada-2'")
  expect((await run(command(...by('nobody')))).code).toBe(1)
})

test('read filters hide paths and fields from the report, and write filters apply to the reverted writes', async () => {
  const read = (path: string, entry: { data: unknown }) =>
    path === PATH ? { ...entry, data: { price: (entry.data as typeof LAMP).price } } : undefined
  let revision = 0
  const write = (_path: string, data: unknown) => ({ ...(data as object), revision: ++revision })
  const { node, state, command } = await office({
    filters: { 'stock/*': { read, write } },
  })
  for (const path of [PATH, 'stock/rug']) await state.set(path, { price: 1, left: 1 })
  const { stdout } = await run(command('--json'))
  expect(JSON.parse(stdout)).toMatchObject({
    paths: [{ path: PATH, fields: ['price'], numbers: ['price'] }],
  })
  expect(JSON.parse(node.store.readNow(PATH)!.data!)).toEqual({ ...LAMP, revision: 5 })
  expect((await run(command())).stdout).toContain('No change')
})

/** An office and a shop that both hold the lamp. `revert` takes back what was written since. */
async function pair(officeId = 'office') {
  const env = new VirtualEnv()
  const [a, b] = [await shop(officeId, env, { history }), await shop('north', env, { history })]
  await b.take(await a.set(JSON.stringify(LAMP)))
  const next = () => (env.advance(1000), a.store.time())
  const revert = async (since: bigint, until = since + 1000n) =>
    (
      await a.state.parts.reverter.page({
        pattern: 'stock/*',
        mistake: { since, until },
        isDryRun: false,
      })
    ).paths
  const both = async (other: Shop = b) => JSON.parse((await meet(a, other))!) as unknown
  next()
  return { a, b, next, revert, both }
}

test.each(['office', 'o'.repeat(64)])(
  'at %s, an addition that is timestamped 1 ns after the mistake is kept',
  async (id) => {
    const { a, b, next, revert, both } = await pair(id)
    const since = next()
    const wrong = await a.set('{"price":1,"left":0}')
    await b.take(wrong)
    expect(timestampOf(await b.add('{"left":-1}'))).toBe(timestampOf(wrong) + 1n)
    await revert(since)
    expect(await both()).toEqual({ price: 10, left: 99 })
  },
)

test('additions between two mistakes count, and so do earlier ones that have arrived late', async () => {
  const { a, b, next, revert, both } = await pair()
  await b.add('{"left":-2}')
  const since = next()
  await a.set('{"price":1}')
  next()
  await a.add('{"left":-4}')
  const until = next()
  await a.patch('{"left":7}')
  await both()
  expect(await revert(since, until + 1000n)).toMatchObject([{ outcome: 'restored', caveats: [] }])
  expect(await both()).toEqual({ price: 10, left: 94 })
})

test('a second mistake can be reverted after the first', async () => {
  const { a, next, revert, both } = await pair()
  const first = next()
  await a.set('{"price":1,"left":1}')
  const second = next()
  await a.patch('{"price":2}')
  for (const since of [first, second]) await revert(since)
  expect(await both()).toEqual(LAMP)
})

test('the late write of a device is reverted, and an edit that lost to a mistake is listed', async () => {
  const { a, next, revert, both } = await pair()
  const [edited, since] = [next(), next()]
  next()
  await a.add('{"left":-1}')
  await new Till().deliver(a, [{ kind: 'set', data: '{"price":1,"left":5}', stamp: since }])
  const edit = { kind: 'patch', path: PATH, data: '{"price":11}', stamp: edited } as const
  await a.state.deliver('d'.repeat(32), [edit])
  expect(await revert(since)).toMatchObject([
    { caveats: ['made-elsewhere', 'offline-edit-lost'], uncertain: ['left'] },
  ])
  expect(await both()).toEqual({ price: 10, left: 99 })
})

test('a delete whose tombstone is purged is reverted as a new write, and listed', async () => {
  const { a, next, revert } = await pair()
  const { created } = await a.entry()
  const since = next()
  await a.state.delete(PATH)
  next()
  await a.store.collect({ waitFor: [], expired: 0n, keys: ['**'], linked: true })
  expect(await a.entry()).toBeUndefined()
  expect(await revert(since)).toMatchObject([{ outcome: 'undeleted', caveats: ['stamped-now'] }])
  expect(await a.entry()).toMatchObject({ created, data: JSON.stringify(LAMP) })
  expect(await revert(since, next())).toEqual([])
})
