// A node goes back in time. Its peers give back the entries, but not the files that they never had.
import { cpSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { restoreBackup } from '../../../src/assembly/restore.ts'
import type { Server } from '../../../src/index.ts'
import { checkData } from '../../../src/store/backup/check.ts'
import { restingBackup, writeBackup } from '../../../src/server/backup/backup.ts'
import { scratchDir } from '../../cli/command.ts'
import { connected } from '../../client/connected.ts'
import { Line } from './line.ts'
import { arrives, onDisk, PATIENT, photo, stored } from './scene.ts'

const losses = (node: Server) =>
  node.status().fleet[0]!.findings!.filter(({ kind }) => kind === 'lost-files')

const has = (node: Server, path: string) =>
  expect.poll(() => node.state.get(path), PATIENT).toBeTruthy()

test(
  'a restored leader lists the files that no follower has, until they are uploaded again or given up',
  PATIENT,
  async () => {
    const [data, earlier] = [scratchDir(), scratchDir()]
    await (await onDisk({ id: 'office', data })).close()
    cpSync(data, earlier, { recursive: true })
    let office = await onDisk({ data })
    const port = Number(new URL(office.url).port)
    const shop = await onDisk({ leader: office.url })
    const lamp = photo()
    await office.state.set('articles/lamp', await office.putFile(lamp.blob))
    const [desk, seen] = [
      await stored(office, 'articles/desk'),
      await stored(office, 'articles/seen'),
    ]
    const door = await stored(shop, 'checks/door')
    await arrives(shop, 'articles/seen', seen)
    await has(shop, 'articles/lamp')
    await arrives(office, 'checks/door', door)
    expect(losses(office)).toEqual([])
    await office.close()

    office = await onDisk({ data: earlier, port })
    const named = () => losses(office).flatMap(({ paths }) => paths)
    await has(office, 'articles/seen')
    await expect.poll(named, PATIENT).toEqual(['articles/desk', 'articles/lamp'])
    await arrives(office, 'checks/door', door)
    await arrives(office, 'articles/seen', seen)
    const answer = await fetch(`${office.url}/_skerry/files/articles/lamp?waitMs=0`)
    expect(await answer.text()).toContain('was lost on this node')
    await office.close()

    const { faultyFiles } = await writeBackup(`${scratchDir()}/night`, restingBackup(earlier))
    expect(faultyFiles).toHaveLength(2)
    expect(faultyFiles).toContainEqual({
      file: desk.$file,
      fault: 'missing',
      path: 'articles/desk',
    })
    expect(JSON.stringify(await checkData(earlier))).toContain('a file of articles/lamp')

    office = await onDisk({ data: earlier, port })
    expect(named()).toEqual(['articles/desk', 'articles/lamp'])
    await office.state.set('articles/desk', {})
    await expect.poll(named, PATIENT).toEqual(['articles/lamp'])
    await fetch(`${office.url}/_skerry/files?path=articles/lamp`, {
      method: 'POST',
      body: lamp.blob,
    })
    await expect.poll(named, PATIENT).toEqual([])
    await arrives(shop, 'articles/lamp', lamp.file)
  },
)

test('a restored leader lists the files of patches and of clients too', PATIENT, async () => {
  const [data, earlier] = [scratchDir(), scratchDir()]
  let office = await onDisk({ id: 'office', data })
  await office.state.set('articles/patched', { price: 1 })
  await office.close()
  cpSync(data, earlier, { recursive: true })
  office = await onDisk({ data })
  const port = Number(new URL(office.url).port)
  const shop = await onDisk({ leader: office.url })
  await office.state.patch('articles/patched', { photo: await office.putFile(photo().blob) })
  const till = connected(office.url, { offline: true })
  await till.set('articles/delivered', { photo: await till.files.put(photo().blob) })
  await has(shop, 'articles/delivered')
  await till.close()
  await office.close()

  office = await onDisk({ data: earlier, port })
  const named = () => losses(office).flatMap(({ paths }) => paths)
  await expect.poll(named, PATIENT).toEqual(['articles/delivered', 'articles/patched'])
})

test(
  'a follower on a new machine has lost nothing, and fetches no file unasked',
  PATIENT,
  async () => {
    const office = await onDisk()
    const old = await onDisk({ id: 'shop', leader: office.url })
    await arrives(office, 'checks/door', await stored(old, 'checks/door'))
    await old.close()
    const data = scratchDir()
    const shop = await onDisk({ id: 'shop', data, leader: office.url })
    await has(shop, 'checks/door')
    await office.state.set('later', 1)
    await has(shop, 'later')
    expect([losses(shop), shop.status().fileTransfers]).toEqual([[], undefined])
  },
)

test(
  'a restored leader lists the files of entries that a follower has changed since',
  PATIENT,
  async () => {
    const [data, earlier] = [scratchDir(), scratchDir()]
    let office = await onDisk({ id: 'office', data })
    await office.state.set('articles/old', { price: 1 })
    await office.close()
    cpSync(data, earlier, { recursive: true })
    office = await onDisk({ data })
    const port = Number(new URL(office.url).port)
    const shop = await onDisk({ leader: office.url })
    await stored(office, 'articles/patched')
    const file = await stored(office, 'articles/replaced')
    await has(shop, 'articles/replaced')
    await office.close()
    await shop.state.patch('articles/patched', { price: 2 })
    await shop.state.set('articles/replaced', { photo: file, price: 2 })
    const door = await stored(shop, 'checks/door')

    office = await onDisk({ data: earlier, port })
    await arrives(office, 'checks/door', door)
    const named = () => losses(office).flatMap(({ paths }) => paths)
    await expect.poll(named, PATIENT).toEqual(['articles/patched', 'articles/replaced'])
  },
)

test(
  'a file that a device has yet to send is no loss, while a follower refills its restored leader',
  PATIENT,
  async () => {
    const dir = scratchDir()
    let office = await onDisk({ id: 'office' })
    await office.state.set('articles/desk', 1)
    await office.backupTo(`${dir}/backup`)
    const port = Number(new URL(office.url).port)
    const line = await Line.to(office, onTestFinished)
    const shop = await onDisk({ leader: line.url })
    await has(shop, 'articles/desk')
    await office.close()
    // On a slow line, the claim to the last file waits behind the others.
    line.bytesPerSecond = 100_000
    for (const name of ['roof', 'wall']) await stored(shop, `checks/${name}`, 2_000_000)
    await connected(shop.url).set('checks/door', { photo: photo().file })

    await restoreBackup(`${dir}/backup`, `${dir}/data`)
    office = await onDisk({ data: `${dir}/data`, port })
    await has(office, 'checks/door')
    // The office asks for one of the three files in each round trip.
    for (let round = 0; round < 4; round++) {
      await office.state.set(`there/${round}`, 1)
      await has(shop, `there/${round}`)
      await shop.state.set(`back/${round}`, 1)
      await has(office, `back/${round}`)
    }
    expect(office.status().fileTransfers?.awaited).toBeGreaterThan(0)
    expect(losses(office)).toEqual([])
  },
)
