import { mkdirSync, readFileSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Bookmark, type Destination } from '../../../src/cli/transfer/import/bookmark.ts'
import { scratchDir } from '../../cli/command.ts'

const TO = { url: 'http://ada:secret@127.0.0.1:1', epoch: 'e' }

function fileOf(text: string, file = join(scratchDir(), 'entries'), seconds = 1): string {
  writeFileSync(file, text)
  utimesSync(file, seconds, seconds)
  return file
}

async function saved(file: string, to: Destination): Promise<void> {
  const bookmark = await Bookmark.of(file, to)
  await bookmark.move(7)
  await bookmark.save()
}

test.each<[string, (file: string) => unknown, number]>([
  ['nothing', () => undefined, 7],
  ['the size of the file', (file) => fileOf('longer', file), 0],
  ['the time of the file', (file) => fileOf('text', file, 2), 0],
  ['the bookmark, to no JSON', (file) => fileOf('{', `${file}.imported`), 0],
  [
    'the bookmark, to no count',
    (file) =>
      fileOf(readFileSync(`${file}.imported`, 'utf8').replace(':7}', ':"7"}'), `${file}.imported`),
    0,
  ],
])('after a change of %s, an import resumes after the right line', async (_, change, lines) => {
  const file = fileOf('text')
  await saved(file, TO)
  expect(readFileSync(`${file}.imported`, 'utf8')).not.toContain('secret')
  change(file)
  expect((await Bookmark.of(file, TO)).lines).toBe(lines)
})

test('a bookmark is saved once a second, and warns once if it can not be', async () => {
  vi.useFakeTimers({ toFake: ['performance'] })
  const warned = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  onTestFinished(() => {
    warned.mockRestore()
    vi.useRealTimers()
  })
  const file = fileOf('text')
  const bookmark = await Bookmark.of(file, TO)
  const kept = []
  for (const [line, afterMs] of [999, 1, 999].entries()) {
    vi.advanceTimersByTime(afterMs)
    await bookmark.move(line + 1)
    kept.push((await Bookmark.of(file, TO)).lines)
  }
  expect(kept).toEqual([0, 2, 2])
  mkdirSync(`${file}.imported.next`)
  for (const line of [4, 5]) await bookmark.move(line).then(() => bookmark.save())
  expect(warned).toHaveBeenCalledOnce()
})
