import { expect, test } from 'vitest'
import type { Server } from '../../../src/index.ts'
import { run } from '../../cli/in-process.ts'
import { runningNode } from '../../server/running.ts'
import { outcome, stored } from './scene.ts'

const attachments = ({ store }: Server) => store.notes('files/attachment/')
const status = async ({ url }: Server) => (await run(['status', '--url', url])).stdout

test('equal peers fetch the files of each other, so that those outlive the first disk', async () => {
  const first = await runningNode()
  const earlier = await stored(first, 'checks/north/1')
  const second = await runningNode({ peers: [first.url] })
  await stored(second, 'checks/south/1')
  for (const node of [first, second]) await expect.poll(() => attachments(node)).toHaveLength(2)
  await expect.poll(() => status(first)).toContain('All 2 nodes are linked and in step')
  await first.close()
  expect(await outcome(second, 'checks/north/1', earlier)).toBe('whole')
})

test('a peer that does not get a file is not in step', async () => {
  const first = await runningNode()
  await stored(first, 'checks/north/1')
  const second = await runningNode({ peers: [first.url], maxFileBytes: 1 })
  await expect.poll(() => second.status().fileTransfers?.awaited).toBe(1)
  expect(await status(first)).toContain('1 of 2 nodes is in step, 1 catching up')
})

test('keepFiles narrows what a peer fetches', async () => {
  const first = await runningNode()
  for (const path of ['archive/1', 'checks/1']) await stored(first, path)
  const second = await runningNode({ peers: [first.url], keepFiles: ['checks/*'] })
  await expect.poll(() => attachments(second)).toHaveLength(1)
  await expect.poll(() => status(first)).toContain('All 2 nodes are linked and in step')
  expect(await attachments(second)).toHaveLength(1)
})
