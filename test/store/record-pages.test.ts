import { expect, onTestFinished, test } from 'vitest'
import { allOf } from '../../src/store/engine.ts'
import { openEngine } from '../../src/store/sqlite.ts'
import { scratchDir } from '../cli/command.ts'

test('a long page of records keeps to its range and limit, with empty and long values', async () => {
  const engine = await openEngine(scratchDir())
  onTestFinished(() => engine.close())
  const records = Array.from({ length: 700 }, (_, n) => ({
    key: `k/${1000 + n}`,
    value: Buffer.alloc(n === 77 ? 300_000 : n % 5, `${n}`),
  }))
  await engine.write(records)
  const expected = records.map(({ key, value }) => `${key} ${value.toString()}`)
  const page = async (from: string, to: string) => {
    const items = await allOf(engine.scan({ from, to, limit: 501 }))
    return items.map(([key, value]) => `${key} ${Buffer.from(value).toString()}`)
  }
  const pages = await Promise.all([page('k/1000\0', 'l'), page('k/1600', 'k/1690')])
  expect(pages).toEqual([expected.slice(1, 502), expected.slice(600, 690)])
})
