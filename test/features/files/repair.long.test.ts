import { readdirSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { expect, onTestFinished, test, vi } from 'vitest'
import { MemoryVolume } from '../../../src/features/files/memory-volume.ts'
import { scratchDir } from '../../cli/command.ts'
import { connected } from '../../client/connected.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { Line } from './line.ts'
import { arrives, onDisk, outcome, PATIENT, photo, sha, stored, tokenOf } from './scene.ts'

test('a put replaces a damaged file, and a file of the wrong size is never served', async () => {
  const data = scratchDir()
  const node = await onDisk({ data })
  const client = connected(node.url)
  const { blob, file } = photo()
  const place = `${data}/files/${file.$file}`
  await client.set('a', await client.files.put(blob))
  for (const put of [() => client.files.put(blob), () => node.putFile(blob)]) {
    writeFileSync(place, Buffer.alloc(file.size))
    await expect(client.files.get('a', file)).rejects.toMatchObject({ code: 'SKERRY_FILE_DAMAGED' })
    await put()
    expect(await outcome(node, 'a', file)).toBe('whole')

    truncateSync(place, 100)
    const { path } = await client.push('copies/*', file)
    for (const each of ['a', path]) expect(await outcome(node, each, file)).toBe('FILE_DAMAGED')
    await put()
    for (const each of ['a', path]) expect(await outcome(node, each, file)).toBe('whole')
  }
  expect(readdirSync(`${data}/files`)).toEqual([file.$file])
})

test('a repaired file that the leader has refused reaches it', PATIENT, async () => {
  const office = await runningNode()
  const line = await Line.to(office, onTestFinished)
  line.down()
  const data = scratchDir()
  const shop = await onDisk({ data, leader: line.url })
  const { blob, file } = photo(1000)
  await shop.state.set('a', await shop.putFile(blob))
  await arrives(shop, 'a', file)
  writeFileSync(`${data}/files/${file.$file}`, Buffer.alloc(1000))
  line.up()
  await expect.poll(() => shop.status().fileTransfers?.refusal, PATIENT).toBe('SKERRY_FILE_DAMAGED')
  await shop.putFile(blob)
  await arrives(office, 'a', file)
})

test(
  'a leader gets its own truncated file back from a follower that only pulls it',
  PATIENT,
  async () => {
    const data = scratchDir()
    const office = await onDisk({ data })
    const options = { leader: office.url, pullKey: ['articles/*'] }
    const [without, shop] = [await runningNode(options), await runningNode(options)]
    const file = await stored(office, 'articles/a')
    await arrives(shop, 'articles/a', file)
    truncateSync(`${data}/files/${file.$file}`, 100)
    await arrives(office, 'articles/a', file)
    // The question has made no other follower fetch the file.
    expect(without.status().fileTransfers).toBeUndefined()
  },
)

test.for([
  [['read', 'write', 'delete'], 'whole'],
  [['write', 'delete'], 'SKERRY_FORBIDDEN'],
] as const)(
  'a follower with the permissions %j asks for a file under a pushed pattern: %s',
  PATIENT,
  async ([verbs, result]) => {
    const permissions = [
      { verbs: [...verbs], paths: ['sales/*'] },
      { verbs: ['admin'], paths: ['link'] },
    ]
    const office = await runningNode({ tokenFile: await tokenFileOf({ shop: permissions }) })
    const [data, peerTokenFile] = [scratchDir(), `${scratchDir()}/token`]
    writeFileSync(peerTokenFile, tokenOf('shop'))
    const shop = await onDisk({ data, peerTokenFile, leader: office.url, pushKey: ['sales/*'] })
    const file = await stored(shop, 'sales/1')
    await expect.poll(() => shop.status().fileTransfers?.unsent, PATIENT).toBe(0)
    rmSync(`${data}/files/${file.$file}`)
    const ask = async () => shop.status().fileTransfers?.refusal ?? outcome(shop, 'sales/1', file)
    await expect.poll(ask, PATIENT).toBe(result)
  },
)

test('a move two equal peers away keeps its file, though nobody asks for it', PATIENT, async () => {
  const first = await runningNode()
  const second = await runningNode({ peers: [first.url] })
  const third = await runningNode({ peers: [second.url] })
  const file = await stored(first, 'drafts/1')
  await expect.poll(() => third.state.get('drafts/1'), PATIENT).toBeTruthy()
  await third.state.batch([
    { op: 'set', path: 'reports/1', data: { file } },
    { op: 'delete', path: 'drafts/1' },
  ])
  const attachments = () => first.store.notes(`files/attachment/${file.$file}`)
  await expect.poll(attachments, PATIENT).toHaveLength(2)
  for (const node of [first, third]) await arrives(node, 'reports/1', file)
})

test('a claim goes round a ring of equal peers once, and gives no access', PATIENT, async () => {
  const first = await runningNode()
  const second = await runningNode({ peers: [first.url] })
  const permissions = [{ verbs: ['read', 'write'], paths: ['open/*'] }]
  const tokenFile = await tokenFileOf({ eve: permissions })
  const third = await runningNode({ peers: [first.url, second.url], tokenFile })
  const file = await stored(first, 'secret/a')
  await connected(third.url, { token: tokenOf('eve') }).set('open/copy', { file })
  const claims = () =>
    Promise.all([first, second, third].map(({ store }) => store.notes('files/claim/')))
  await expect
    .poll(async () => (await claims()).every(({ length }) => length > 0), PATIENT)
    .toBe(true)
  // Peers answer in order, so the claims have stopped once other files have gone round.
  await arrives(third, 'open/a', await stored(second, 'open/a'), 'eve')
  await arrives(second, 'open/b', await stored(first, 'open/b'))
  expect((await claims()).flat().length).toBeLessThanOrEqual(5)
  expect(await outcome(first, 'open/copy', file)).toBe('FILE_NOT_HERE')
})

test('an upload does not wait until the references of a large entry are decided', async () => {
  const node = await runningNode()
  const hashes = new Set(Array.from({ length: 500 }, (_, n) => sha(Buffer.from(`${n}`))))
  const size = Reflect.get(MemoryVolume.prototype, 'size')
  let decided = 0
  const slowDisk = vi.spyOn(MemoryVolume.prototype, 'size')
  onTestFinished(() => slowDisk.mockRestore())
  slowDisk.mockImplementation(async function (this: MemoryVolume, name) {
    if (hashes.has(name) && ++decided) await new Promise((resolve) => setTimeout(resolve, 5))
    return size.call(this, name)
  })
  await node.state.set(
    'catalogue',
    [...hashes].map(($file) => ({ $file })),
  )
  await node.putFile(photo().blob)
  expect(decided).toBeLessThan(hashes.size)
})
