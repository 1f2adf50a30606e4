import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { scratchDir } from '../../cli/command.ts'
import { runningNode } from '../../server/running.ts'
import { Line } from './line.ts'
import { arrives, onDisk, outcome, PATIENT, photo, stored } from './scene.ts'

test(
  'a file is sent to the leader at once, and to followers on demand or by prefetch',
  PATIENT,
  async () => {
    const [top, lazy, eager] = [scratchDir(), scratchDir(), scratchDir()]
    const office = await onDisk({ data: top })
    const [north, south] = [
      await runningNode({ leader: office.url }),
      await runningNode({ leader: office.url }),
    ]
    const far = await onDisk({ data: lazy, leader: south.url })
    await onDisk({ data: eager, leader: office.url, keepFiles: ['articles/*'] })
    const shop = await runningNode({ leader: north.url })
    const check = await stored(shop, 'checks/1')
    const pictures: string[] = []
    for (let n = 0; n < 7; n++) pictures.push((await stored(shop, `articles/${n}`, n * 5000)).$file)
    await expect.poll(() => readdirSync(`${eager}/files`).sort(), PATIENT).toEqual(pictures.sort())
    expect([existsSync(`${top}/files/${check.$file}`), existsSync(`${lazy}/files`)]).toEqual([
      true,
      false,
    ])
    await arrives(far, 'checks/1', check)
    await expect
      .poll(() => shop.status().fileTransfers)
      .toEqual({ unsent: 0, unsentBytes: 0, awaited: 0 })
    // The office fetches again what its disk has lost.
    rmSync(`${top}/files/${check.$file}`)
    await arrives(office, 'checks/1', check)
  },
)

test('peers without a leader fetch from each other', PATIENT, async () => {
  const a = await runningNode()
  const b = await runningNode({ peers: [a.url] })
  await arrives(b, 'x', await stored(a, 'x'))
  await arrives(a, 'y', await stored(b, 'y'))
})

test(
  'a transfer resumes after disconnects, and a leader that lost its data gets the file again',
  PATIENT,
  async () => {
    const office = await onDisk({ id: 'office' })
    const line = await Line.to(office, onTestFinished)
    line.cuts = [1e6, 2e6, 3e6]
    const shop = await onDisk({ leader: line.url })
    const file = await stored(shop, 'a', 4e6)
    await arrives(office, 'a', file)
    expect(line.cuts).toEqual([])
    expect(line.bytes).toBeLessThan(5.7e6)
    await expect.poll(() => shop.status().fileTransfers?.unsent).toBe(0)
    await office.close()
    const data = scratchDir()
    line.target = (await onDisk({ id: 'office', data })).url
    await expect.poll(() => existsSync(`${data}/files/${file.$file}`), PATIENT).toBe(true)
  },
)

test('on a link of 10 kB/s, a write overtakes a file transfer', PATIENT, async () => {
  const office = await runningNode()
  const line = await Line.to(office, onTestFinished)
  line.bytesPerSecond = 10_000
  const shop = await runningNode({ leader: line.url })
  const file = await stored(shop, 'a', 300_000)
  await expect.poll(() => line.bytes, PATIENT).toBeGreaterThan(8000)
  await shop.state.set('sales/1', 1)
  await expect.poll(() => office.state.get('sales/1'), PATIENT).toBeTruthy()
  expect(shop.status().fileTransfers).toMatchObject({ unsent: 1, unsentBytes: 300_000 })
  expect(line.bytes).toBeLessThan(150_000)
  line.bytesPerSecond = Infinity
  await arrives(office, 'a', file)
})

test.for(['TOO_LARGE', 'DAMAGED'])(
  'a file refused as %s waits, and holds up no other',
  PATIENT,
  async (why) => {
    const office = await runningNode({ maxFileBytes: 1000 })
    const line = await Line.to(office, onTestFinished)
    line.down()
    const data = scratchDir()
    const shop = await onDisk({ data, leader: line.url })
    const file = await stored(shop, 'a', why === 'DAMAGED' ? 1000 : 1001)
    if (why === 'DAMAGED') writeFileSync(`${data}/files/${file.$file}`, Buffer.alloc(1000))
    line.up()
    await arrives(office, 'b', await stored(shop, 'b', 10))
    await expect
      .poll(() => shop.status().fileTransfers)
      .toMatchObject({ unsent: 1, refusal: `SKERRY_FILE_${why}` })
    expect(await outcome(office, 'a', file)).toBe('FILE_NOT_HERE')
  },
)

test(
  'a file is removed only when no version refers to it and the leader has it',
  PATIENT,
  async () => {
    const office = await runningNode()
    const line = await Line.to(office, onTestFinished)
    line.down()
    const data = scratchDir()
    const shop = await onDisk({
      data,
      leader: line.url,
      keys: ['shared/*'],
      history: { old: 1 },
      fileTtlMs: 1000,
    })
    const [live, old, unsent] = [
      await stored(shop, 'twice', 1),
      await stored(shop, 'old'),
      await stored(shop, 'shared/a'),
    ]
    await shop.state.set('live', live)
    await stored(shop, 'deleted')
    await shop.state.set('old', {})
    for (const path of ['twice', 'shared/a', 'deleted']) await shop.state.delete(path)
    await shop.putFile(photo().blob)
    await fetch(`${shop.url}/_skerry/files?file=${'a'.repeat(64)}&size=9`, {
      method: 'POST',
      body: 'begun',
    })
    const left = () => readdirSync(`${data}/files`).sort()
    await expect.poll(left, PATIENT).toEqual([live.$file, old.$file, unsent.$file].sort())
    expect(await outcome(shop, 'old', old)).toBe('whole')
    line.up()
    await shop.state.clearHistory('old')
    await expect.poll(left, PATIENT).toEqual([live.$file])
    await office.state.set('shared/a', unsent)
    await arrives(office, 'shared/a', unsent)
  },
)
