import { expect, test } from 'vitest'
import { runningNode } from '../../server/running.ts'
import { outcome, stored } from './scene.ts'

test('with keepFiles on every path, a file outlives the equal peer that took it', async () => {
  const first = await runningNode({ keepFiles: ['**'] })
  const second = await runningNode({ keepFiles: ['**'], peers: [first.url] })
  const file = await stored(first, 'checks/north/1')
  await expect.poll(() => second.store.notes('files/attachment/')).toHaveLength(1)
  await first.close()
  expect(await outcome(second, 'checks/north/1', file)).toBe('whole')
})
