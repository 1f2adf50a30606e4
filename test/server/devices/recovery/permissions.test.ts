import { expect, test } from 'vitest'
import { tablet } from '../../../client/offline/tablet.ts'
import { append, GLOB, textAt } from '../../../client/yjs/editor.ts'
import { stored, tokenOf } from '../../../features/files/scene.ts'
import { tokenFileOf } from '../../../rules/caller.ts'
import { EVERY_VERB, granting, keep, LoneNode, said } from './scene.ts'

test('copies from an empty start outlast a restore with an outdated token file', async () => {
  const current = await granting(keep)
  const [node, device] = [await LoneNode.open(current), tablet({ token: tokenOf('ada') })]
  await node.state.set('notes/1', 'a day of work')
  await device.visit(node, { keep })
  await node.startEmpty()
  await device.visit(node, { keep })
  await node.startEmpty(await granting(['other/*']))
  await device.visit(node)
  expect(await node.recover()).toMatchObject(said(1, /^skipped\tnotes\/1/))
  await node.start(node.data, current)
  await device.visit(node)
  expect(await node.recover()).toMatchObject(said(0, /1 added/))
})

test('a text that was edited offline outlasts a restore with an outdated token file', async () => {
  const current = await granting([GLOB])
  const [node, device] = [await LoneNode.open(current), tablet({ token: tokenOf('ada') })]
  await append(await device.visit(node), 'online')
  await append(await device.start(), ' offline')
  await node.startEmpty(await granting(['other/*']))
  await device.visit(node)
  await node.start(node.data, current)
  await device.visit(node)
  expect(await node.recover()).toMatchObject(said(0, /added/))
  expect(await textAt(node.server, tokenOf('boss'))).toBe('online offline')
})

test('the open app of a user who may only write keeps their lost write', async () => {
  const options = await granting(keep, ['write'])
  const node = await LoneNode.open(options)
  const client = await tablet({ token: tokenOf('ada') }).visit(node)
  await client.set('notes/1', 'a report')
  const port = Number(new URL(node.url).port)
  await node.server.close()
  await expect.poll(() => client.sync.state.online).toBe(false)
  await node.startEmpty({ ...options, port })
  await client.sync.caughtUp()
  expect(await node.recover()).toMatchObject(said(1, /^skipped\tnotes\/1/))
  expect(client.sync.state.setAside).toBe(1)
})

test("a dry run lists a reader's copy as skipped only if no device of its author has it", async () => {
  const tokenFile = await tokenFileOf({
    boss: EVERY_VERB,
    ada: [{ verbs: ['read'] }],
    bob: [{ verbs: ['read', 'write'] }],
  })
  const node = await LoneNode.open({ tokenFile })
  const [ada, bob] = ['ada', 'bob'].map((name) => tablet({ keep, token: tokenOf(name) }))
  for (const path of ['notes/1', 'notes/2']) await node.state.set(path, 'of both')
  await (await bob!.visit(node)).close()
  await node.state.set('notes/2', 'only with the reader')
  await ada!.visit(node)
  await node.startEmpty()
  for (const device of [ada!, bob!]) await device.visit(node)
  for (const flags of [['--dry-run'], []]) {
    const { stdout } = await node.recover(...flags)
    expect(stdout.match(/^skipped\t\S+/gm)).toEqual(['skipped\tnotes/2'])
    expect(stdout).toContain('2 added, 1 skipped')
  }
})

test.each([[['read']], [['read', 'write']]])(
  '--trust brings back the fetched file of a user who may %j',
  async (verbs) => {
    const node = await LoneNode.open(await granting(keep, verbs))
    const devices = [1, 2].map(() => tablet({ keep, token: tokenOf('ada') }))
    const file = await stored(node.server, 'notes/photo')
    for (const device of devices) {
      const { sync } = await device.visit(node)
      await expect.poll(() => sync.state.files.missing).toBe(0)
    }
    await node.startEmpty()
    const clients = await Promise.all(devices.map((device) => device.visit(node)))
    expect(await node.recover('--trust', 'ada')).toMatchObject(said(0, /1 added\./))
    const headers = { authorization: `Bearer ${tokenOf('boss')}` }
    const response = await fetch(`${node.url}/_skerry/files/notes/photo`, { headers })
    expect((await response.arrayBuffer()).byteLength).toBe(file.size)
    for (const { sync } of clients)
      await expect.poll(() => sync.state.files).toMatchObject({ unsent: 0, error: undefined })
  },
)

test.each([
  [['read'], ['--trust', 'ada']],
  [['read', 'write'], []],
])('a quota holds up no file that is recovered from a user who may %j', async (verbs, flags) => {
  const quota = { bytesPerDay: 1, fileBytesPerDay: 0 }
  const node = await LoneNode.open({ ...(await granting(keep, verbs)), quota })
  const device = tablet({ keep, token: tokenOf('ada') })
  const file = await stored(node.server, 'notes/photo')
  const { sync } = await device.visit(node)
  await expect.poll(() => sync.state.files.missing).toBe(0)
  await node.startEmpty()
  await device.visit(node)
  expect(await node.recover(...flags)).toMatchObject(said(0, /1 added\./))
  const headers = { authorization: `Bearer ${tokenOf('ada')}` }
  const response = await fetch(`${node.url}/_skerry/files/notes/photo`, { headers })
  expect((await response.arrayBuffer()).byteLength).toBe(file.size)
  const other = `${node.url}/_skerry/files?file=${'0'.repeat(64)}&size=2`
  expect((await fetch(other, { method: 'POST', headers, body: 'a' })).status).toBe(403)
})

test('a trusted reader may send only the awaited file, and no other reader may', async () => {
  const reader = [{ verbs: ['read'], paths: keep }]
  const tokenFile = await tokenFileOf({ boss: EVERY_VERB, ada: reader, bob: reader })
  const [node, device] = [await LoneNode.open({ tokenFile }), tablet({ token: tokenOf('ada') })]
  const { $file, size } = await stored(node.server, 'notes/photo')
  await (await device.visit(node)).get('notes/photo')
  await node.startEmpty()
  await device.visit(node)
  const statusOf = async (user: string, query = `file=${$file}`) => {
    const request = { method: 'POST', headers: { authorization: `Bearer ${tokenOf(user)}` } }
    return (await fetch(`${node.url}/_skerry/files?size=${size}&${query}`, request)).status
  }
  expect(await statusOf('ada')).toBe(403)
  expect(await node.recover('--trust', 'ada')).toMatchObject(said(1, /1 added, 1 no file/))
  expect([await statusOf('ada'), await statusOf('bob')]).toEqual([200, 403])
  for (const query of ['', `file=${'0'.repeat(64)}`, `file=${$file}&path=notes/other`])
    expect(await statusOf('ada', query)).toBe(403)
})
