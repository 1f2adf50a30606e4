import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { restingBackup, type Server, writeBackup } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { releasedBuild } from '../../released/builds.ts'
import { runningNode } from '../../server/running.ts'
import { cutOff, inStep, released, SALE } from './fleet.ts'
import { PATH } from './shop.ts'

const COMMIT = 'd35538e8'

const sell = ({ state }: Server, times: number) =>
  state.batch(Array.from({ length: times }, () => ({ op: 'add', path: PATH, data: SALE }) as const))
const dataAt = async ({ state }: Server) => (await state.get(PATH))?.data

test('a long ledger of format 5 goes on in format 6, and goes back only by a backup', async () => {
  const [old, data] = [await releasedBuild(COMMIT), scratchDir()]
  const first = await old.createServer({ data })
  await first.state.set(PATH, { left: 1000 })
  for (let n = 0; n < 3; n++) await sell(first, 200)
  await first.close()
  const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() }
  for (const left of [400, 399, 398]) {
    const node = await runningNode({ data, memory: false, logger })
    expect(await dataAt(node)).toEqual({ left })
    await sell(node, 1)
    await node.close()
  }
  const conversions = logger.info.mock.calls.filter(([, text]) => /is converted/.test(String(text)))
  expect(conversions.map(([about]) => about as unknown)).toEqual([{ from: 5, to: 6 }])
  await expect(old.createServer({ data })).rejects.toMatchObject({ code: 'SKERRY_DATA_DIR_NEWER' })
  const [backup, restored] = [join(scratchDir(), 'backup'), join(scratchDir(), 'data')]
  await writeBackup(backup, restingBackup(data))
  await old.restoreBackup(backup, restored)
  const back = await old.createServer({ data: restored })
  onTestFinished(() => back.close())
  await sell(back, 1)
  expect(await dataAt(back)).toEqual({ left: 396 })
})

test('additions to null add up through an office of format 5', async () => {
  const office = await released(COMMIT, {})
  const { north, south, cutter } = await cutOff(office, {}, { left: null })
  await north.state.add(PATH, { left: 5 })
  await south.state.add(PATH, { left: 2 })
  await office.state.patch(PATH, { price: 1 })
  cutter.mend()
  await inStep([office, north, south], { left: 7, price: 1 })
})

test('an office of format 5 comes to rest with a shop that has forgotten removals', async () => {
  const office = await released(COMMIT, {})
  const { north, south, cutter } = await cutOff(office, {}, {})
  const names = (round: number, value: number | null) =>
    Object.fromEntries(Array.from({ length: 400 }, (_, n) => [`${round}.${n}`, value]))
  await north.state.patch(PATH, names(0, 1))
  await office.store.merge([(await north.store.newest(PATH))!], { peer: 'north' })
  for (let round = 0; round < 5; round++) {
    await north.state.patch(PATH, names(round, null))
    await north.state.patch(PATH, names(round + 1, 1))
  }
  cutter.mend()
  await inStep([office, north, south], names(5, 1))
})
