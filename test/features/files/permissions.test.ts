import { existsSync, writeFileSync } from 'node:fs'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Client } from '../../../src/client.ts'
import { readBody, requestMessage } from '../../../src/features/files/messages.ts'
import type { Server, ServerOptions } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { connected } from '../../client/connected.ts'
import { tablet } from '../../client/offline/tablet.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { Files } from '../../../src/features/files/files.ts'
import type { Link } from '../../../src/sync/link/link.ts'
import { arrives, onDisk, outcome, PATIENT, photo, stored, tokenOf } from './scene.ts'

const on = (...paths: string[]) => [
  { verbs: ['read', 'write', 'delete'], paths },
  { verbs: ['admin'], paths: ['link'] },
]
const PERMISSIONS = {
  ada: on('secret/*', 'open/*'),
  eve: on('open/*'),
  cal: [
    { verbs: ['read', 'write', 'delete'], paths: ['visits/*'], where: { carer: '{sub}' } },
    { verbs: ['write'], paths: ['visits/*'], fields: ['photo'] },
  ],
}

const guarded = async (options: ServerOptions = {}) =>
  runningNode({ tokenFile: await tokenFileOf(PERMISSIONS), history: { '**': 3 }, ...options })
const as = ({ url }: Server, name: string, offline = false) =>
  connected(url, { token: tokenOf(name), offline })

test('a hash gives no access, by any kind of write', PATIENT, async () => {
  const node = await guarded()
  const [ada, eve, device] = [as(node, 'ada'), as(node, 'eve'), as(node, 'eve', true)]
  const { blob, file } = photo()
  await eve.set('open/early', { file })
  await ada.set('secret/a', { file: await ada.files.put(blob) })
  await eve.batch([
    { op: 'set', path: 'open/patched', data: {} },
    { op: 'patch', path: 'open/patched', data: { file } },
  ])
  await device.set('open/delivered', { file })
  await device.sync.caughtUp()
  for (const path of [
    'open/early',
    'open/patched',
    'open/delivered',
    (await eve.push('open/*', { file })).path,
  ]) {
    // Neither an edit nor a read by somebody who has the permission lends it.
    await ada.patch(path, { seen: true })
    await node.state.set(path, { file, seen: 2 })
    for (const name of ['ada', 'eve'])
      expect(await outcome(node, path, file, name)).toBe('FILE_NOT_HERE')
  }
  expect(await outcome(node, 'secret/a', file, 'eve')).toBe('FORBIDDEN')
  expect(await outcome(node, 'secret/a', file)).toBe('UNAUTHENTICATED')
  expect(await outcome(node, 'secret/a', file, 'ada')).toBe('whole')
  await eve.files.put(blob)
  expect(await outcome(node, 'open/early', file, 'eve')).toBe('whole')
})

test('nobody finishes the upload of another, or learns that a file is here', async () => {
  const node = await guarded()
  const { bytes, file } = photo(100)
  const piece = async (name: string, path: string, at: number, end: number) => {
    const headers = { authorization: `Bearer ${tokenOf(name)}`, 'upload-offset': `${at}` }
    const target = `${node.url}/_skerry/files?file=${file.$file}&size=100&path=${path}`
    return (await fetch(target, { method: 'POST', headers, body: bytes.subarray(at, end) })).json()
  }
  await piece('ada', 'secret/a', 0, 99)
  expect(await piece('eve', 'open/a', 99, 100)).toEqual({ received: 0, complete: false })
  expect(await piece('ada', 'secret/a', 99, 100)).toEqual({ received: 100, complete: true })
  expect(await piece('eve', 'open/a', 0, 0)).toEqual({ received: 0, complete: false })
  expect(await piece('eve', 'secret/a', 0, 100)).toMatchObject({ code: 'SKERRY_FORBIDDEN' })
})

test('a read filter hides the file with its reference', async () => {
  const node = await guarded({
    filters: { 'open/hidden': { read: (_path, entry) => ({ ...entry, data: {} }) } },
  })
  const file = await node.putFile(photo().blob)
  await node.state.set('open/hidden', { file })
  await as(node, 'eve').set('open/copy', { file })
  expect(await outcome(node, 'open/hidden', file, 'eve')).toBe('FILE_UNKNOWN')
  expect(await outcome(node, 'open/copy', file, 'eve')).toBe('FILE_NOT_HERE')
})

test(
  'a reader may move a reference, also at a follower that never had the file',
  PATIENT,
  async () => {
    const office = await runningNode()
    const shop = await guarded({ leader: office.url })
    const file = await stored(office, 'secret/a')
    await expect.poll(() => shop.state.get('secret/a')).toBeTruthy()
    await as(shop, 'eve').set('open/forged', { file })
    await expect.poll(() => office.status().fileTransfers?.awaited).toBe(1)
    expect(await outcome(office, 'open/forged', file)).toBe('FILE_NOT_HERE')
    await as(shop, 'ada').batch([
      { op: 'set', path: 'open/moved', data: { file } },
      { op: 'delete', path: 'secret/a' },
    ])
    await arrives(shop, 'open/moved', file, 'eve')
  },
)

test.each(['office', 'shop'])(
  'a move at the %s takes along only the files that a read filter showed',
  PATIENT,
  async (place) => {
    const office = await runningNode({
      filters: {
        'open/*': {
          read: (_path, entry) => ({ ...entry, data: { ...(entry.data as object), hidden: null } }),
        },
      },

      tokenFile: await tokenFileOf({
        ...PERMISSIONS,
        shop: [{ verbs: ['read', 'write', 'delete', 'admin'] }],
      }),
    })
    const peerTokenFile = `${scratchDir()}/token`
    writeFileSync(peerTokenFile, tokenOf('shop'))
    const node = place === 'office' ? office : await guarded({ leader: office.url, peerTokenFile })
    const [shown, hidden] = [await office.putFile(photo().blob), await office.putFile(photo().blob)]
    await office.state.set('open/a', { shown, hidden })
    await arrives(office, 'open/a', shown, 'eve')
    await expect.poll(() => node.state.get('open/a')).toBeTruthy()
    await as(node, 'eve').batch([
      { op: 'delete', path: 'open/a' },
      { op: 'set', path: 'open/b', data: { forged: hidden, shown } },
    ])
    await arrives(node, 'open/b', shown, 'eve')
    expect(await outcome(office, 'open/b', hidden, 'eve')).toBe('FILE_NOT_HERE')
  },
)

test.each(['office', 'shop'])(
  'a conditional permission moves and copies at the %s the files of its own entries, and no others',
  PATIENT,
  async (place) => {
    const office = place === 'office' ? await guarded() : await runningNode()
    const node = place === 'office' ? office : await guarded({ leader: office.url })
    const storedFor = async (carer: string, path: string) => {
      const file = await stored(office, path)
      await office.state.patch(path, { carer })
      await expect.poll(async () => (await node.state.get(path))?.data).toMatchObject({ carer })
      return file
    }
    const foreign = await storedFor('bob', 'visits/foreign')
    const cleared = await storedFor('bob', 'visits/cleared')
    const moved = await storedFor('cal', 'visits/moved')
    const cut = await storedFor('cal', 'visits/cut')
    const copied = await storedFor('cal', 'visits/copied')
    const cal = as(node, 'cal')
    for (const path of ['visits/cleared', 'visits/cut']) await cal.patch(path, { photo: null })
    await cal.batch([
      {
        op: 'set',
        path: 'visits/new',
        data: { carer: 'cal', foreign, cleared, moved, cut, copied },
      },
      { op: 'delete', path: 'visits/moved' },
    ])
    for (const file of [moved, cut, copied]) await arrives(node, 'visits/new', file, 'cal')
    for (const file of [foreign, cleared])
      expect(await outcome(office, 'visits/new', file, 'cal')).toBe('FILE_NOT_HERE')
  },
)

/**
 * Cal keeps two entries, and may read the one with the photo until `revoke` restarts the node without that permission.
 */
async function beforeRevoking(right: string) {
  const data = scratchDir()
  const start = async (cal: object[]) => onDisk({ data, tokenFile: await tokenFileOf({ cal }) })
  const node = await start(right === 'plain' ? on('visits/*') : PERMISSIONS.cal)
  const file = await stored(node, 'visits/a')
  await node.state.patch('visits/a', { carer: 'cal' })
  await node.state.set('visits/b', { carer: 'cal' })
  const revoke = async () => {
    await node.state.patch('visits/a', { carer: 'bob' })
    await node.close()
    return start(right === 'plain' ? on('visits/b') : PERMISSIONS.cal)
  }
  return { node, file, revoke, device: tablet({ token: tokenOf('cal'), keep: ['visits/*'] }) }
}

const filesOf = ({ sync }: Client) => expect.poll(() => sync.state.files, PATIENT)

test.each(['conditional', 'plain'])(
  'a device sends a fetched file whose reference it copied before it lost a %s permission',
  PATIENT,
  async (right) => {
    const { node, file, revoke, device } = await beforeRevoking(right)
    await filesOf(await device.visit(node)).toMatchObject({ missing: 0 })
    const away = await device.start()
    await away.patch('visits/b', { photo: file })
    const later = await revoke()
    const back = await device.visit(later)
    await filesOf(back).toEqual({ unsent: 0, unsentBytes: 0, missing: 0 })
    expect(await outcome(later, 'visits/b', file, 'cal')).toBe('whole')
    expect(later.status().fileTransfers?.awaited).toBe(0)

    // It is still a fetched file, which leaves the device with its last entry.
    await later.state.patch('visits/b', { photo: null })
    await expect
      .poll(() => back.files.get('visits/b', file).catch((error: unknown) => error), PATIENT)
      .toMatchObject({ code: 'SKERRY_FILE_UNKNOWN' })
  },
)

test('a device lends a fetched file to no reference of another writer', PATIENT, async () => {
  const node = await guarded()
  const file = await stored(node, 'secret/a')
  const device = tablet({ token: tokenOf('ada'), keep: ['secret/*'] })
  await filesOf(await device.visit(node)).toMatchObject({ missing: 0 })
  await as(node, 'eve').set('open/forged', { file })
  const away = await device.start()
  await away.set('open/forged', { file, seen: true })
  await filesOf(away).toMatchObject({ unsent: 1 })
  await filesOf(await device.visit(node)).toMatchObject({
    unsentBytes: 0,
    unattached: ['open/forged'],
  })
  expect(await outcome(node, 'open/forged', file, 'eve')).toBe('FILE_NOT_HERE')
})

test('an edit that keeps a reference leaves its fetched file sent', PATIENT, async () => {
  const { node, file, device } = await beforeRevoking('conditional')
  await filesOf(await device.visit(node)).toMatchObject({ missing: 0 })
  const away = await device.start()
  await away.set('visits/a', { carer: 'cal', photo: file, done: true })
  await away.files.put(photo(10).blob)
  expect(away.sync.state.files).toMatchObject({ unsent: 1, unsentBytes: 10 })
})

test('a follower without the permission gets the file by no route', PATIENT, async () => {
  const office = await guarded()
  const [secret, open] = [await stored(office, 'secret/a'), await stored(office, 'open/a')]
  const [data, peerTokenFile] = [scratchDir(), `${scratchDir()}/token`]
  writeFileSync(peerTokenFile, tokenOf('eve'))
  const shop = await onDisk({ data, leader: office.url, peerTokenFile })
  for (const path of ['secret/a', 'open/forged']) await shop.state.set(path, { secret })
  await expect.poll(() => office.status().fileTransfers?.awaited).toBe(1)
  for (const path of ['secret/a', 'open/forged']) await outcome(shop, path, secret)
  // The office answers in order, so it has seen the requests above once this file is here.
  await arrives(shop, 'open/a', open)
  expect(existsSync(`${data}/files/${secret.$file}`)).toBe(false)
  expect(await outcome(office, 'open/forged', secret, 'eve')).toBe('FILE_NOT_HERE')
})

test("a peer's permissions are enforced, whatever it sends", PATIENT, async () => {
  const office = await guarded()
  const secret = await stored(office, 'secret/a')
  const peerTokenFile = `${scratchDir()}/token`
  writeFileSync(peerTokenFile, tokenOf('eve'))
  // Take the link out of the hands of the shop's own code.
  const opened = vi.spyOn(Files.prototype, 'extension')
  onTestFinished(() => opened.mockRestore())
  let answered: (body: unknown) => void
  const link = await new Promise<Link>((resolve, reject) => {
    opened.mockReturnValue({
      opened: async (made) => resolve(made),
      receive: async (_link, message) =>
        void (message.kind === 'files' && answered(readBody(message.body))),
    })
    runningNode({ leader: office.url, peerTokenFile }).catch(reject)
  })
  const ask = (does: string, path: string) =>
    new Promise((resolve) => {
      answered = resolve
      link.wire.send(
        requestMessage({ does, path, file: secret.$file, size: secret.size, reads: ['**'] }),
      )
    })
  for (const does of ['want', 'claim', 'piece'])
    expect(await ask(does, 'secret/a')).toMatchObject({ refusal: 'SKERRY_FORBIDDEN' })
  await ask('claim', 'open/a')
  expect(await ask('piece', 'open/a')).toEqual({ received: 0, complete: false })
  expect(await ask('want', 'open/a')).toEqual({ received: 0, complete: false, isClaimed: true })
})
