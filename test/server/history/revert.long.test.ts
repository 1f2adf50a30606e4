import { expect, test } from 'vitest'
import { run } from '../../cli/in-process.ts'
import { runningNode } from '../running.ts'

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
