import { writeFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { WebSocket } from 'ws'
import { run } from '../../../cli/in-process.ts'
import { ADA, article, ARTICLES, browserOn, reading } from '../../../client/offline/catalogue.ts'
import { Quota } from '../../../client/offline/quota.ts'
import { KEY } from '../../../client/offline/sealed.ts'
import { dataOf, tablet } from '../../../client/offline/tablet.ts'
import { outcome, photo, stored, tokenOf } from '../../../features/files/scene.ts'
import { Caller, tokenFileOf } from '../../../rules/caller.ts'
import { markersIn } from '../../../support/markers.ts'
import { runningNode } from '../../running.ts'
import { emptied, keep, later, LoneNode, said } from './scene.ts'

const VERBS = ['read', 'write', 'delete']
const boss = [{ verbs: ['admin'] }, { verbs: VERBS, paths: ['**'] }]

test('a restored node gets sets, patches, additions and deletes back, and keeps its later writes', async () => {
  const [node, device] = [await LoneNode.open(), tablet({ keep })]
  for (const name of ['same', 'gone', 'stock']) await node.state.set(`notes/${name}`, { n: 10 })
  let client = await device.visit(node)
  const restore = await node.backup()
  await client.set('notes/new', { n: 1 })
  await client.patch('notes/new', { done: true })
  await client.add('notes/stock', { n: -3 })
  await node.state.delete('notes/gone')
  await node.start()
  expect((await device.visit(node)).sync.state.setAside).toBe(0)
  const before = await node.state.get('notes/new')

  await restore()
  await node.state.add('notes/stock', { n: -1 })
  client = await device.visit(node)
  expect(dataOf(await client.list('notes/*'))).toEqual({
    same: { n: 10 },
    gone: { n: 10 },
    stock: { n: 9 },
  })
  expect(await node.status()).toMatch(/3 copies are set aside on 1 device.*--devices --dry-run/)
  const { seq } = node.server.store
  expect(await node.recover('--dry-run')).toMatchObject(said(0, /1 added, 1 changed, 1 deleted/))
  expect([node.server.store.seq, client.sync.state.setAside]).toEqual([seq, 3])

  expect(await node.recover()).toMatchObject(said(0, /^added\tnotes\/new$/m))
  expect(dataOf(await client.list('notes/*'))).toEqual({
    same: { n: 10 },
    new: { n: 1, done: true },
    stock: { n: 6 },
  })
  expect(await node.state.get('notes/new')).toMatchObject({
    created: before!.created,
    updated: before!.updated,
  })
  expect(client.sync.state.setAside).toBe(0)
  expect(await node.status()).toContain('All is well')
})

test('unsent writes that a copy lacks make it a conflict, or its counter uncertain', async () => {
  const node = await LoneNode.open()
  const [ada, bob, eve] = [tablet({ keep }), tablet({ keep }), tablet({ keep })]
  for (const id of [1, 2]) await node.state.set(`notes/${id}`, { n: 10 })
  const restore = await node.backup()
  for (const device of [bob, eve]) {
    await device.visit(node)
    const client = await device.start()
    await client.add('notes/1', { n: -1 })
    await client.patch('notes/2', { unsent: true })
  }
  await later()
  for (const id of [1, 2]) await node.state.add(`notes/${id}`, { n: -2 })
  await ada.visit(node)
  await restore()
  for (const device of [bob, ada]) await device.visit(node)
  expect(await node.recover()).toMatchObject(
    said(1, /node: {"n":9}\n\tdevice: {"n":8}.*2 conflict/s),
  )
  expect(await node.status()).toContain('--devices --overwrite')
  expect(await node.recover('--overwrite')).toMatchObject(said(0, /2 changed/))
  expect((await eve.visit(node)).sync.state.overruled).toHaveLength(2)
  await expect.poll(() => node.status()).toContain('uncertain')
})

test('a patch of an outdated cached entry does not replace what the backup has', async () => {
  const [node, device] = [await LoneNode.open(), tablet()]
  const client = await device.visit(node)
  await client.set('notes/1', { a: 1 })
  await node.state.patch('notes/1', { b: 1 })
  const restore = await node.backup()
  await later()
  await client.patch('notes/1', { c: 1 })
  await restore()
  await device.visit(node)
  expect(await node.recover()).toMatchObject(said(1, /not confirmed this exact value/))
})

test('when the real disk returns, interim work is set aside, and replaces nothing unasked', async () => {
  const [node, device] = [await LoneNode.open(), tablet({ keep })]
  await node.state.set('notes/stock', { n: 10 })
  await device.visit(node)
  const [restore, real] = [await node.backup(), node.data]
  await node.state.set('notes/real', 1)
  await node.state.add('notes/stock', { n: -5 })
  await device.visit(node)
  await restore()
  await node.state.set('notes/interim', 1)
  await node.state.add('notes/stock', { n: -1 })
  await device.visit(node)
  await node.start(real)
  const client = await device.visit(node)
  expect(await node.recover()).toMatchObject(said(1, /1 added, 1 conflict/))
  expect(dataOf(await client.list('notes/*'))).toEqual({ real: 1, interim: 1, stock: { n: 5 } })
})

test('a node with peers only drops, and an absent device follows', async () => {
  const { node, device } = await emptied()
  await device.visit(node)
  await device.start()
  await runningNode({ leader: node.url })
  await expect.poll(async () => (await node.recover()).stderr).toContain('has peers')
  await node.recover('--drop', '--dry-run')
  expect(await node.status()).toContain('set aside')
  expect(await node.recover('--drop')).toMatchObject({ code: 0 })
  const client = await device.visit(node)
  await expect.poll(() => client.sync.state.setAside).toBe(0)
  expect(markersIn(device.directory, ['a day of work'])).toEqual([])
  expect(await node.status()).not.toContain('set aside')
})

test('copies outlast a node in memory and the start of encryption, and an erase() of them is reported', async () => {
  const { node, device } = await emptied()
  await device.visit(node)
  await device.visit(await runningNode())
  const client = await device.visit(node, { encryption: KEY })
  expect(client.sync.state.setAside).toBe(1)
  expect(markersIn(device.directory, ['a day of work', 'notes/1'])).toEqual([])
  await client.erase({ unsent: true })
  await expect.poll(() => node.status()).toContain('1 copy was erased')
  expect(await node.recover('--dry-run')).toMatchObject(said(0, /^erased\ta device\t\t1 copy/))
  expect(await node.recover('--wait')).toMatchObject(said(1, /^erased/))
  expect(await node.status()).toContain('All is well')
  expect((await device.visit(node, { encryption: KEY })).sync.state.setAside).toBe(0)
})

test('neither the user nor a guest erases copies by accident', async () => {
  const node = await LoneNode.open({ tokenFile: await tokenFileOf({ boss }) })
  const device = tablet({ keep, token: tokenOf('boss') })
  await (await device.visit(node)).set('notes/1', 'a day of work')
  await node.startEmpty()
  const client = await device.visit(node)
  await expect(client.erase()).rejects.toMatchObject({ code: 'SKERRY_WRITES_UNSENT' })
  await expect(client.erase()).rejects.toThrow('the node has lost (1); sync or recover them first')
  expect(await node.recover('--dry-run')).toMatchObject(said(0, /1 added/))

  const guest = await device.start(undefined, { token: () => '' })
  await expect(guest.erase({ unsent: true })).rejects.toMatchObject({
    code: 'SKERRY_ERASE_INCOMPLETE',
  })
  expect(markersIn(device.directory, ['a day of work'])).toHaveLength(1)
  await (await device.start()).erase({ unsent: true })
  expect(markersIn(device.directory, ['a day of work'])).toEqual([])
})

test('erase() also fails while the entries are being compared', async () => {
  const offers: string[] = []
  class Stalling extends WebSocket {
    override send(text: string): void {
      if (text.includes('"path":"offer"')) offers.push(text)
      else super.send(text)
    }
  }
  const { node, device } = await emptied()
  const client = await device.start(node, { WebSocket: Stalling })
  await expect.poll(() => offers).toHaveLength(1)
  await expect(client.erase()).rejects.toMatchObject({ code: 'SKERRY_WRITES_UNSENT' })
  await client.erase({ unsent: true })
  await expect.poll(() => node.status()).toContain('1 copy was erased')
})

test('a fetched file stays with its copy, and a full device gives up copies last', async () => {
  const [node, quota] = [await LoneNode.open(), new Quota(Infinity)]
  const device = tablet({ keep, storage: quota.storage })
  const file = await stored(node.server, 'notes/photo')
  await node.state.set('notes/long', 'x'.repeat(20_000))
  let client = await device.visit(node)
  await expect.poll(() => quota.rows.join()).toContain(`file ${file.$file}`)
  await node.startEmpty()
  client = await device.visit(node)
  quota.bytes = quota.used
  await client.set('sales/1', 'y'.repeat(10_000))
  expect(quota.rows.join()).not.toContain('xxxx')
  quota.bytes = 15_000
  await node.recover('--dry-run')
  expect(await node.status()).toContain('only in memory')
  quota.bytes = Infinity
  expect(await node.recover()).toMatchObject(said(0, /2 added\./))
  expect(await outcome(node.server, 'notes/photo', file)).toBe('whole')
})

test('copies need the present permissions of their user, and no other user has them', async () => {
  const reader = [{ verbs: ['read'], paths: ['notes/*'] }]
  const operator = [{ verbs: ['admin'] }]
  const node = await LoneNode.open({
    tokenFile: await tokenFileOf({ boss, ada: reader, bob: reader, operator }),
  })
  const device = tablet({ keep, token: tokenOf('ada') })
  await node.state.set('notes/1', 'for all')
  await node.state.set('notes/2', 'confidential')
  await device.visit(node)
  await node.startEmpty()
  expect((await device.visit(node)).sync.state.setAside).toBe(2)
  expect(await node.recover('--overwrite')).toMatchObject(said(1, /2 skipped/))
  const asked = await run(['recover', '--devices', '--dry-run', '--url', node.url], {
    SKERRY_TOKEN: tokenOf('operator'),
  })
  expect(asked.stderr).toContain('lacks the permission')
  expect((await device.visit(node, { token: tokenOf('bob') })).sync.state.setAside).toBe(0)
  expect(await node.recover('--trust', 'ada')).toMatchObject(said(1, /^absent/))

  await node.start(node.data, {
    tokenFile: await tokenFileOf({ boss, ada: [{ verbs: ['read'], paths: ['notes/1'] }] }),
  })
  const client = await device.visit(node, { keep: [] })
  await expect.poll(() => client.sync.state.setAside).toBe(1)
  expect(markersIn(device.directory, ['confidential'])).toEqual([])
  await expect.poll(() => node.status()).toContain('1 copy was erased')
  expect(await node.recover('--trust', 'ada')).toMatchObject(said(1, /^erased.*1 added/ms))
})

test('an offer writes nothing, and does not tell a hidden entry from a missing one', async () => {
  const ada = [{ verbs: VERBS, paths: ['notes/*'], where: { owner: '{sub}' } }]
  const node = await LoneNode.open({ tokenFile: await tokenFileOf({ boss, ada }) })
  for (const path of ['notes/hidden', 'notes/deleted', 'wages/1'])
    await node.state.set(path, { owner: 'bob' })
  await node.state.delete('notes/deleted')
  const caller = new Caller(node.server, 'ada')
  const offer = (paths: string[], fields: object) => {
    const copies = paths.map((path) => ({ path, created: 1, stamp: 1, ...fields }))
    return caller.tell(
      'recover',
      'offer',
      JSON.stringify({ run: `e ${'0'.repeat(32)} 000000.0.0`, copies }),
    )
  }
  const notes = ['notes/hidden', 'notes/deleted', 'notes/missing']
  expect(await offer(notes, { data: { owner: 'ada' } })).toContain('["keep","keep","keep"]')
  expect(await offer(notes, { data: { owner: 'bob' } })).toContain(
    '["unreadable","unreadable","unreadable"]',
  )
  expect(await offer(notes, { deleted: true })).toContain('["release","release","release"]')
  expect(await offer(['wages/1', 'wages/2'], {})).toContain('["unreadable","unreadable"]')
  expect(await node.dataAt('notes/missing')).toBeNull()
  expect(await offer(['notes/*'], { deleted: true })).toContain('MESSAGE_INVALID')
  expect(await offer(Array<string>(501).fill('notes/1'), {})).toContain('MESSAGE_INVALID')
  for (const step of ['position', 'offer', 'report', 'other'])
    expect(await caller.tell('recover', step, '[null]')).toContain('MESSAGE_INVALID')
})

test('filters apply to copies', async () => {
  const { node, device } = await emptied()
  const refuse = () => {
    throw new Error('no notes today')
  }
  await node.start(node.data, { filters: { 'notes/*': { write: refuse } } })
  await device.visit(node)
  expect(await node.recover('--dry-run')).toMatchObject(said(0, /^skipped.*no notes today/))
  expect(await node.recover()).toMatchObject(said(1, /^skipped.*no notes today/))
  await node.start(node.data, { filters: { 'notes/*': { read: (_, entry) => entry } } })
  await device.visit(node)
  expect(await node.recover()).toMatchObject(said(1, /^skipped.*read filter/))
})

test('the device of an anonymous visitor raises no finding', async () => {
  const { node, device } = await emptied()
  const tokenFile = await tokenFileOf({})
  const tokens = [{ name: 'boss', token: tokenOf('boss'), rights: boss }]
  writeFileSync(tokenFile, JSON.stringify({ tokens, anonymous: [{ verbs: VERBS, paths: keep }] }))
  await node.start(node.data, { tokenFile })
  expect((await device.visit(node)).sync.state.setAside).toBe(1)
  expect(await node.status()).not.toContain('set aside')
})

test('the device of an anonymous visitor keeps no copy that it may not read', async () => {
  const { node, device } = await emptied()
  const tokenFile = await tokenFileOf({})
  const tokens = [{ name: 'boss', token: tokenOf('boss'), rights: boss }]
  writeFileSync(tokenFile, JSON.stringify({ tokens, anonymous: [{ verbs: VERBS, paths: ['a'] }] }))
  await node.start(node.data, { tokenFile })
  expect((await device.visit(node, { keep: [] })).sync.state.setAside).toBe(0)
})

describe.each([
  ['a path', { paths: ['notes/other'] }],
  ['a row', { paths: keep, where: { team: 'old' } }],
])('if an outdated token file hides %s', (_, outdated) => {
  async function restored() {
    const tokenFile = await tokenFileOf({ boss, ada: [{ verbs: VERBS, paths: keep }] })
    const node = await LoneNode.open({ tokenFile })
    const device = tablet({ token: tokenOf('ada'), keep })
    let client = await device.visit(node)
    const file = await client.files.put(photo().blob)
    await client.set('notes/1', { team: 'new', text: 'a day of work', file })
    await client.sync.caughtUp()
    await node.startEmpty({
      tokenFile: await tokenFileOf({ boss, ada: [{ verbs: VERBS, ...outdated }] }),
    })
    await device.visit(node, { keep: [] })
    client = await device.start()
    expect(await client.get('notes/1').catch(() => null)).toBeFalsy()
    await device.visit(node, { keep: [] })
    expect(await node.recover('--trust', 'ada')).toMatchObject(
      said(1, /^skipped\tnotes\/1\tada\tits user may not read it/),
    )
    return { node, device, tokenFile }
  }

  test('the copy and its file return once the permission does', async () => {
    const { node, device, tokenFile } = await restored()
    await node.start(node.data, { tokenFile })
    await device.visit(node)
    expect(await node.recover()).toMatchObject(said(0, /1 added\./))
  })

  test('--drop takes the copy off the device', async () => {
    const { node, device } = await restored()
    expect(await node.recover('--drop')).toMatchObject(said(0, /1 dropped/))
    expect(markersIn(device.directory, ['a day of work'])).toEqual([])
  })
})

test('entries that an outdated token file hides are set aside from a partial table', async () => {
  const node = await LoneNode.open(await reading({}))
  await Promise.all(
    Array.from({ length: ARTICLES }, (_, n) => node.state.set(`articles/${n}`, article(n))),
  )
  const browser = browserOn(undefined, ADA)
  await browser.stockUp(node.url)
  await node.startEmpty(await reading({ paths: keep }))
  const tab = browser.open(node.url)
  await expect.poll(() => tab.sync.state.setAside).toBe(ARTICLES)
})
