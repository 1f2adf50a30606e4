import { expect, test } from 'vitest'
import { run } from '../../cli/in-process.ts'
import { runningNode } from '../../server/running.ts'

test('a delete of more paths than a page holds is reverted whole, while its tombstones are being written', async () => {
  const { url, state, store } = await runningNode({ history: { 'sales/*': 1 } })
  const paths = Array.from({ length: 10_050 }, (_, n) => `sales/${n}`)
  await store.write(paths.map((path) => ({ path, decide: () => '{"cents":1}' })))
  const time = store.time() / 1_000_000n + 1n
  await expect.poll(() => store.time() / 1_000_000n > time, { interval: 1 }).toBe(true)
  await state.delete('sales/*')
  const since = new Date(Number(time)).toISOString()
  const { code, stdout } = await run([
    'revert',
    'sales/*',
    '--since',
    since,
    '--json',
    '--url',
    url,
  ])
  const report = JSON.parse(stdout) as { paths: { path: string }[] }
  expect([code, report.paths.map(({ path }) => path)]).toEqual([0, paths.sort()])
  expect((await state.count('sales/*')).count).toBe(paths.length)
}, 300_000)

test('unique values return to entries that are on another page than their copies', async () => {
  const { url, state, store } = await runningNode({
    history: { 'items/*': 2 },
    unique: { 'items/*': ['code'] },
  })
  const fill = (prefix: string) =>
    store.write(
      Array.from({ length: 5100 }, (_, n) => ({
        path: `items/${prefix}${n}`,
        decide: () => `{"code":${n}}`,
      })),
    )
  await fill('a')
  const right = await state.keys('items/*')
  const time = store.time() / 1_000_000n + 1n
  await expect.poll(() => store.time() / 1_000_000n > time, { interval: 1 }).toBe(true)
  await state.delete('items/*')
  await fill('b')
  const command = [
    'revert',
    'items/*',
    '--since',
    new Date(Number(time)).toISOString(),
    '--url',
    url,
  ]
  for (const flags of [['--dry-run'], []]) {
    const { code, stdout } = await run([...command, ...flags])
    expect([code, stdout.includes('5100 undeleted, 5100 deleted.')]).toEqual([0, true])
  }
  expect(await state.keys('items/*')).toEqual(right)
}, 300_000)
