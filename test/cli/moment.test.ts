import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { beginningAt, endAt, millisecondsAt } from '../../src/cli/moment.ts'
import { momentIn } from '../../src/core/moment.ts'
import { runningNode } from '../server/running.ts'
import { run, scratchDir } from './command.ts'

const NOT_THERE = ['2026-02-30', '2025-02-29', '2026-04-31', '2026-13-01', '2026-00-10']
const UNSURE = ['03/04/2026', '3.4.2026', '2026-3-4', '24 Dec 2026', '2026', '2026-12-24T25:00', '']

test('a day begins at midnight where it was typed, and the day of an end belongs to it', () => {
  const midnight = new Date(2026, 11, 24).getTime()
  expect(millisecondsAt('--since', '2026-12-24', '')).toBe(midnight)
  expect(millisecondsAt('--since', '2026-12-24 18:30', '')).toBe(midnight + 18.5 * 3_600_000)
  expect(millisecondsAt('--since', '2026-12-24T00:00Z', '')).toBe(Date.UTC(2026, 11, 24))
  expect(beginningAt('--from', '2026-12-24')).toBe(`${midnight}000000`)
  const next = BigInt(new Date(2026, 11, 25).getTime()) * 1_000_000n
  expect(endAt('--to', '2026-12-24')).toBe(String(next - 1n))
  expect(endAt('--to', '1234')).toBe('1234')
  expect(momentIn('2028-02-29')).toBe('2028-02-29T00:00')
})

test.each([...NOT_THERE, ...UNSURE])(
  "'%s' is refused as a date, wherever one is typed",
  async (text) => {
    expect(() => millisecondsAt('--since', text, '24h')).toThrow(/^option '--since' can't be /)
    // Digits alone are nanoseconds there.
    if (!/^\d+$/.test(text)) {
      expect(() => beginningAt('--from', text)).toThrow(/use a date such as 2026-01-31/)
    }
    const tokenFile = join(scratchDir(), 'tokens.json')
    const token = { name: 'ada', token: 'a-token-of-ada-here', rights: [], expires: text }
    writeFileSync(tokenFile, JSON.stringify({ tokens: [token] }))
    await expect(runningNode({ tokenFile })).rejects.toThrow(/expires/)
  },
)

test('sales of the first hours of a day in Tokyo are listed, and a token ends there at midnight', async () => {
  const { url, store } = await runningNode()
  const at = (time: string): bigint => BigInt(Date.parse(time)) * 1_000_000n
  const sale = (n: number, created: bigint) => {
    return { path: `sales/${n}`, created, updated: 0n, origin: 'till', data: `${n}` }
  }
  const [late, early] = [at('2026-12-23T23:59+09:00'), at('2026-12-24T00:30+09:00')]
  await store.merge([sale(1, late), sale(2, early)], { peer: 'till' })
  const since = ['history', '--since', '2026-12-24', '--url', url]
  const { stdout } = await run(since, { TZ: 'Asia/Tokyo' })
  expect(stdout).toMatch(/^sales\/2\t[^\n]*\n$/)
  const day = ['list', 'sales/*', '--from', '2026-12-23', '--to', '2026-12-23', '--url', url]
  expect((await run(day, { TZ: 'Asia/Tokyo' })).stdout).toBe('sales/1\t1\n')
})
