import { expect, test } from 'vitest'
import { tokenOf } from '../../features/files/scene.ts'
import { tokenFileWith } from '../../features/users/fleet.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { Quota } from './quota.ts'
import { dataOf, tablet } from './tablet.ts'
import { namesIn } from './keep-scene.ts'

test('a release spares the lists of other names, and pending writes', async () => {
  const [node, device] = [await runningNode(), tablet()]
  await node.state.set('pier/1', { n: 1 })
  let client = await device.start(node)
  await client.sync.keep('both', ['dock/*', 'pier/*'])
  await client.sync.keep('dock', ['dock/*'])
  await client.sync.caughtUp()
  client = await device.start()
  await client.patch('pier/1', { m: 2 })
  await client.sync.release('both')
  expect(dataOf(await client.list('pier/*'))).toEqual({ 1: { n: 1, m: 2 } })
  await node.state.set('dock/1', 1)
  await device.visit(node)
  expect((await node.state.get('pier/1'))?.data).toEqual({ n: 1, m: 2 })
  expect(dataOf(await (await device.start()).list('dock/*'))).toEqual({ 1: 1 })
})

test('named lists belong to their user, survive encryption, and go with an erase', async () => {
  const all = [{ verbs: ['read'], paths: ['**'] }] as const
  const node = await runningNode({ tokenFile: await tokenFileOf({ ada: all, bob: all }) })
  let token = tokenOf('ada')
  const device = tablet({ token: () => token })
  let client = await device.visit(node)
  await client.sync.keep('dock', ['dock/*'])
  token = tokenOf('bob')
  await client.refreshUser()
  expect(namesIn(client)).toEqual([])
  token = tokenOf('ada')
  const encryption = { key: () => new Uint8Array(32).fill(7) }
  client = await device.visit(node, { encryption })
  expect(namesIn(client)).toEqual(['dock'])
  await client.erase()
  expect([namesIn(client), namesIn(await device.visit(node, { encryption }))]).toEqual([[], []])
})

test('a list that is kept under a token that no node has seen yet stays with its user', async () => {
  const device = tablet()
  for (const name of ['dock', 'pier']) {
    const token = tokenOf(name)
    const { path } = await tokenFileWith({
      tokens: [{ name: 'ada', token, rights: [{ verbs: ['read'], paths: ['**'] }] }],
    })
    await (await device.start(undefined, { token })).sync.keep(name, [`${name}/*`])
    await device.visit(await runningNode({ tokenFile: path }), { token })
  }
  const client = await device.start(undefined, { token: tokenOf('pier') })
  await expect.poll(() => namesIn(client)).toEqual(['dock', 'pier'])
})

test("the lists and roles that were stored under a user's new token do not outlast their erase", async () => {
  const nodeFor = async (token: string) => {
    const { path } = await tokenFileWith({
      roles: { editor: [{ verbs: ['read', 'write'] }] },
      tokens: [{ name: 'bob', token, roles: ['editor'] }],
    })
    return runningNode({ tokenFile: path })
  }
  const token = tokenOf('bob')
  const quota = new Quota(Infinity)
  const device = tablet({ storage: quota.storage })
  await device.visit(await nodeFor(token), { token })
  const renewed = { token: `${token}-2` }
  const node = await nodeFor(renewed.token)
  const away = await device.start(undefined, renewed)
  await away.sync.keep('of bob', ['tasks/*'])
  await away.set('tasks/1', { note: 'Draft' })
  const bob = await device.visit(node, renewed)
  await bob.erase()
  expect(quota.rows.join()).not.toMatch(/of bob|editor/)
})
