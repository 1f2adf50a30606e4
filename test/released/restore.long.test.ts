import { join } from 'node:path'
import { expect, test } from 'vitest'
import { createServer, type Server } from '../../src/index.ts'
import { scratchDir } from '../cli/command.ts'
import { run } from '../cli/in-process.ts'
import { startClockAt } from './clock.ts'
import { countingDirectory } from './directory.ts'
import { COMMON, dataAt, listening } from './stored.ts'

// Opens the history that 0.3.0 left around a restore.

/** A few minutes after the data was made. */
const THEN_MS = Date.parse('2027-01-05T15:15Z')
const LAMP = 'prices/lamp'

function unpack(): Promise<string> {
  startClockAt(THEN_MS)
  return countingDirectory('gaps', '26987e77')
}

const startOffice = (data: string) =>
  listening(createServer({ ...COMMON, id: 'office', data, history: { 'prices/*': 20 } }))

async function undoLastWrite({ state }: Server): Promise<void> {
  const [current] = (await state.history(LAMP)).versions
  await state.undo(LAMP, current!.version)
}

test('revert and undo find the gap that a restore under 0.3.0 has left in the history', async () => {
  const office = await startOffice(join(await unpack(), 'restored'))
  await expect(undoLastWrite(office)).rejects.toThrow('in a restore')
  const revert = ['revert', 'prices/*', '--since', '1h', '--json', '--url', office.url]
  const { code, stdout } = await run(revert)
  const paths = [{ caveats: ['history-gap'] }, { caveats: [] }]
  expect([code, JSON.parse(stdout)]).toMatchObject([1, { paths }])
})

test('a restored node undoes a write that a device has delivered late to 0.3.0', async () => {
  const backup = join(await unpack(), 'late-backup')
  const data = join(scratchDir(), 'data')
  expect(await run(['restore', backup, '--data', data])).toMatchObject({ code: 0 })
  const office = await startOffice(data)
  expect(await dataAt(office, LAMP)).toBe(99)
  await undoLastWrite(office)
  expect(await dataAt(office, LAMP)).toBe(1)
})
