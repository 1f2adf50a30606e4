// A carer copies the reference of a photo that her device lacks, and loses the original before the write arrives.
import { existsSync } from 'node:fs'
import { expect, test } from 'vitest'
import type { Client, FileReference } from '../../../src/client.ts'
import type { Server, ServerOptions } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { connected } from '../../client/connected.ts'
import { tablet } from '../../client/offline/tablet.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { arrives, onDisk, outcome, PATIENT, photo, stored, tokenOf } from './scene.ts'

const PERMISSIONS = {
  boss: [{ verbs: ['read', 'write'] }],
  cal: [
    { verbs: ['read', 'write'], paths: ['visits/*'], where: { carer: '{sub}' } },
    { verbs: ['write'], paths: ['inbox/*'] },
  ],
}
const DONE = { unsent: 0, unsentBytes: 0, missing: 0 }

const filesOf = ({ sync }: Client) => expect.poll(() => sync.state.files, PATIENT)
const findings = (node: Server) =>
  node.status().fleet[0]!.findings!.filter(({ kind }) => kind === 'unattached-files')
const named = (node: Server) =>
  expect.poll(() => findings(node).flatMap(({ paths }) => paths), PATIENT)
const attach = ({ url }: Server, name: string, path: string, hash: string) =>
  run(['file', 'attach', path, hash], { SKERRY_URL: url, SKERRY_TOKEN: tokenOf(name) })

/** Cal has copied the photo of `visits/a` to `path` offline. Her node is the office, or a shop. */
async function copied(place = 'office', path = 'visits/b', options: ServerOptions = {}) {
  const tokenFile = await tokenFileOf(PERMISSIONS)
  const office = await onDisk({ ...options, ...(place === 'office' && { tokenFile }) })
  const node = place === 'office' ? office : await runningNode({ tokenFile, leader: office.url })
  const { file, blob } = photo()
  const assign = async (carer: string | undefined) => {
    const data = carer && { carer, file }
    await (data ? office.state.set('visits/a', data) : office.state.delete('visits/a'))
    await expect.poll(async () => (await node.state.get('visits/a'))?.data).toEqual(data)
  }
  await office.putFile(blob)
  await assign('cal')
  const device = tablet({ token: tokenOf('cal') })
  await device.visit(node)
  await (await device.start()).set(path, { carer: 'cal', file })
  return { office, node, file, blob, device, assign }
}

test.each([
  ['office', 'reassigned', 'visits/b'],
  ['office', 'deleted', 'visits/b'],
  ['office', 'reassigned', 'inbox/1'],
  ['shop', 'reassigned', 'visits/b'],
])(
  'at the %s, a copy from a %s entry to %s is reported to writer and operator until it is attached',
  PATIENT,
  async (place, fate, path) => {
    const { office, node, file, device, assign } = await copied(place, path)
    await assign(fate === 'deleted' ? undefined : 'bob')
    const told = { unsent: 1, unattached: [path], error: { code: 'SKERRY_FILE_UNATTACHED' } }
    const first = await device.visit(node)
    expect(first.sync.state.files.unsent).toBe(1)
    await filesOf(first).toMatchObject(told)
    const reloaded = await device.visit(node)
    await filesOf(reloaded).toMatchObject(told)
    await named(office).toEqual([path, 'visits/a'])
    expect(findings(office)[0]!.advice).toContain(file.$file)

    expect((await attach(node, 'cal', path, file.$file)).code).not.toBe(0)
    expect(await outcome(office, path, file, 'boss')).toBe('FILE_NOT_HERE')
    expect((await attach(office, 'boss', path, 'f00')).stderr).toContain(
      'does not refer to this file',
    )
    expect(await attach(office, 'boss', path, file.$file)).toMatchObject({ code: 0 })
    await arrives(node, path, file, 'boss')
    await named(office).toEqual([])
    // She can't see the repair of an entry that she may not read.
    await (path === 'inbox/1' ? reloaded.sync.dismiss(path) : reloaded.sync.retry())
    await filesOf(reloaded).toEqual(DONE)
  },
)

test.each([
  ['office', 'visits/b'],
  ['office', 'inbox/1'],
  ['shop', 'visits/b'],
])(
  'at the %s, a copy to %s is confirmed while the permission lasts',
  PATIENT,
  async (place, path) => {
    const { office, node, file, device } = await copied(place, path)
    await filesOf(await device.visit(node)).toEqual(DONE)
    expect([await outcome(office, path, file, 'boss'), findings(office)]).toEqual(['whole', []])
  },
)

test.each(['puts the file', 'removes the reference'])(
  'both reports end when the writer %s',
  PATIENT,
  async (remedy) => {
    const { node, blob, device, assign } = await copied()
    await assign('bob')
    const client = await device.visit(node)
    await filesOf(client).toMatchObject({ unattached: ['visits/b'] })
    await named(node).toContain('visits/b')
    if (remedy === 'puts the file') await client.files.put(blob)
    else await client.patch('visits/b', { file: null })
    await filesOf(client).toEqual(DONE)
    await named(node).toEqual([])
  },
)

test('a write with a condition is reported too, unless it is refused', PATIENT, async () => {
  const node = await runningNode()
  const client = await tablet().visit(node)
  await expect(client.set('a', photo().file, { ifMatch: '*' })).rejects.toThrow()
  await client.set('b', photo().file, { ifNoneMatch: '*' })
  expect(client.sync.state.files.unsent).toBe(1)
  await filesOf(client).toMatchObject({ unattached: ['b'] })
})

test('the file of a deleted original stays for the repair', PATIENT, async () => {
  const data = scratchDir()
  const { node, file, device, assign } = await copied('office', 'visits/b', {
    data,
    fileTtlMs: 1000,
  })
  await assign('bob')
  await device.visit(node)
  await named(node).toContain('visits/b')
  await assign(undefined)
  const later = await stored(node, 'later')
  await node.state.delete('later')
  await expect.poll(() => existsSync(`${data}/files/${later.$file}`), PATIENT).toBe(false)
  await attach(node, 'boss', 'visits/b', file.$file)
  expect(await outcome(node, 'visits/b', file, 'cal')).toBe('whole')
})

test(
  'a follower keeps the only copy of a file whose claim has gone to the leader',
  PATIENT,
  async () => {
    const [data, tokenFile] = [scratchDir(), await tokenFileOf(PERMISSIONS)]
    const shop = await onDisk({
      data,
      tokenFile,
      fileTtlMs: 1000,
      leader: (await runningNode()).url,
    })
    const isStored = ({ $file }: FileReference) =>
      expect.poll(() => existsSync(`${data}/files/${$file}`), PATIENT)
    const { file, blob } = photo()
    await connected(shop.url, { token: tokenOf('cal') }).set('visits/b', { carer: 'cal', file })
    await shop.putFile(blob)
    // The second file goes in a later collection than the one that would take the claimed file.
    for (let n = 0; n < 2; n++) await isStored(await shop.putFile(photo().blob)).toBe(false)
    expect(existsSync(`${data}/files/${file.$file}`)).toBe(true)
    expect(await outcome(shop, 'visits/b', file, 'cal')).toBe('FILE_NOT_HERE')
    await shop.state.delete('visits/b')
    await isStored(file).toBe(false)
  },
)

test('a reference whose file the node lacks is reported once it is overdue', PATIENT, async () => {
  const node = await runningNode({ fileTtlMs: 1000 })
  const { file, blob } = photo()
  await node.state.set('visits/b', file)
  await named(node).toEqual(['visits/b'])
  await node.putFile(blob)
  await named(node).toEqual([])
})
