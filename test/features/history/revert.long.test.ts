import { writeFile } from 'node:fs/promises'
import { expect, test, onTestFinished, vi } from 'vitest'
import { Inquiries } from '../../../src/sync/fleet/inquiries.ts'
import { run } from '../../cli/in-process.ts'
import { runningNode } from '../../server/running.ts'
import { scratchDir } from '../../cli/command.ts'
import { ALL_IS_WELL, Office } from '../../cli/office.ts'
import { PATH } from '../../core/merge/shop.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { LAMP, history, moment, office, mistakeAt, failsFor } from './revert-scene.ts'

test('a delete of more paths than a page holds is reverted whole, while its tombstones are being written', async () => {
  const { url, state, store } = await runningNode({ history: { 'sales/*': 1 } })
  const paths = Array.from({ length: 10_050 }, (_, n) => `sales/${n}`)
  await store.write(paths.map((path) => ({ path, decide: () => '{"cents":1}' })))
  const time = store.time() / 1_000_000n + 1n
  await expect.poll(() => store.time() / 1_000_000n > time, { interval: 1 }).toBe(true)
  await state.delete('sales/*')
  const since = new Date(Number(time)).toISOString()
  const { code, stdout } = await run([
    'revert',
    'sales/*',
    '--since',
    since,
    '--json',
    '--url',
    url,
  ])
  const report = JSON.parse(stdout) as { paths: { path: string }[] }
  expect([code, report.paths.map(({ path }) => path)]).toEqual([0, paths.sort()])
  expect((await state.count('sales/*')).count).toBe(paths.length)
}, 300_000)

test('unique values return to entries that are on another page than their copies', async () => {
  const { url, state, store } = await runningNode({
    history: { 'items/*': 2 },
    unique: { 'items/*': ['code'] },
  })
  const fill = (prefix: string) =>
    store.write(
      Array.from({ length: 5100 }, (_, n) => ({
        path: `items/${prefix}${n}`,
        decide: () => `{"code":${n}}`,
      })),
    )
  await fill('a')
  const right = await state.keys('items/*')
  const time = store.time() / 1_000_000n + 1n
  await expect.poll(() => store.time() / 1_000_000n > time, { interval: 1 }).toBe(true)
  await state.delete('items/*')
  await fill('b')
  const command = [
    'revert',
    'items/*',
    '--since',
    new Date(Number(time)).toISOString(),
    '--url',
    url,
  ]
  for (const flags of [['--dry-run'], []]) {
    const { code, stdout } = await run([...command, ...flags])
    expect([code, stdout.includes('5100 undeleted, 5100 deleted.')]).toEqual([0, true])
  }
  expect(await state.keys('items/*')).toEqual(right)
}, 300_000)

test('every page of a revert lists a linked peer that did not answer before the first', async () => {
  const leader = await Office.open({ history })
  await leader.shop('north', { keys: ['stock/*'] })
  await leader.state.set(PATH, LAMP)
  await leader.saysSoon(ALL_IS_WELL)
  const since = await moment(leader.server)
  await leader.state.patch(PATH, { left: 70 })
  // Saves the wait for the timeout of a silent link.
  const asking = vi.spyOn(Inquiries.prototype, 'askAll').mockResolvedValueOnce(['north'])
  onTestFinished(() => asking.mockRestore())
  for (const after of [undefined, 'stock/a']) {
    const response = await fetch(`${leader.server.url}/_skerry/revert?dryRun=true`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ key: 'stock/*', since, after }),
    })
    expect(await response.json()).toMatchObject({ paths: [{ offlinePeers: ['north'] }] })
  }
})

test.each(['full', 'limited'])(
  'a revert fails if a node behind a peer has linked only after the mistake (%s tokens)',
  async (kind) => {
    const verbs = ['read', 'write', 'delete']
    const permissions = [
      { verbs, ...(kind === 'limited' && { paths: ['stock/*'] }) },
      { verbs: ['admin'], ...(kind === 'limited' && { paths: ['link'] }) },
    ]
    const tokenFile = await tokenFileOf({
      link: permissions,
      boss: [{ verbs: [...verbs, 'admin'] }],
    })
    const leader = await Office.open({ history, tokenFile })
    const peerTokenFile = `${scratchDir()}/link.token`
    await writeFile(peerTokenFile, 'link-0123456789abcdef')
    const options = { history, keys: ['stock/*'], peerTokenFile }
    const boss = ['--token', 'boss-0123456789abcdef']
    const region = await leader.shop('region', options)
    await leader.state.set(PATH, LAMP)
    await expect.poll(() => region.state.get(PATH)).toMatchObject({ data: LAMP })
    const atLeader = await mistakeAt(leader.server, PATH, 'patch', { left: 70 })
    const atRegion = await mistakeAt(region, PATH, 'patch', { price: 70 })
    await expect.poll(() => atLeader(...boss)).toMatchObject({ code: 0 })
    await expect.poll(() => atRegion()).toMatchObject({ code: 0 })
    await leader.shop('north', { leader: region.url, keys: ['stock/*'] })
    await expect.poll(() => atLeader(...boss)).toMatchObject({ ...failsFor('region'), stderr: '' })
    await leader.shop('south', options)
    await expect.poll(() => atRegion()).toMatchObject({ ...failsFor('.*office.*'), stderr: '' })
  },
)

test('the route reports reverts at several nodes with the caveat that the command shows', async () => {
  const { node, state, command } = await office()
  const since = await moment(node)
  await state.set(PATH, 1)
  const until = await moment(node)
  const later = { ...(await node.store.read(PATH))!, updated: node.store.time(), data: '2' }
  await node.store.merge([{ ...later, origin: 'shop' }], { peer: 'shop' })
  const body = JSON.stringify({ key: PATH, since, until })
  const response = await fetch(`${node.url}/_skerry/revert`, { method: 'POST', body })
  expect(await response.json()).toMatchObject({
    paths: [{ caveats: ['written-again', 'several-nodes'] }],
  })
  expect(JSON.parse((await run(command('--until', until, '--json'))).stdout)).toMatchObject({
    paths: [{ caveats: ['written-again', 'several-nodes'] }],
  })
})
