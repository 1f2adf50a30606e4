import { expect, test, vi } from 'vitest'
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

test('a peer that refuses a file is not in step, and a finding says why', async () => {
  const first = await runningNode()
  await stored(first, 'checks/north/1')
  const second = await runningNode({ id: 'second', peers: [first.url], maxFileBytes: 1 })
  await expect.poll(() => second.status().fileTransfers?.awaited).toBe(1)
  await expect.poll(() => status(first)).toMatch(/Raise --max-file-bytes at\s+second/)
  expect(await status(first)).toContain('1 of 2 nodes is in step, 1 catching up')
})

test('a peer is not in step while it looks for the files of its older entries', async () => {
  const first = await runningNode()
  let endScan = () => {}
  const scanned = new Promise<number>((resolve) => (endScan = () => resolve(0)))
  const visit = vi.spyOn(first.store, 'visit').mockReturnValueOnce(scanned)
  const second = await runningNode({ peers: [first.url] })
  await expect.poll(() => visit).toHaveBeenCalled()
  await second.state.set('notes/1', 1)
  await expect.poll(() => first.state.get('notes/1')).toBeDefined()
  expect(await status(second)).toContain('1 of 2 nodes is in step, 1 catching up')
  endScan()
  await expect.poll(() => status(second)).toContain('All 2 nodes are linked and in step')
})

test('keepFiles narrows what a peer fetches', async () => {
  const first = await runningNode()
  for (const path of ['archive/1', 'checks/1']) await stored(first, path)
  const second = await runningNode({ peers: [first.url], keepFiles: ['checks/*'] })
  await expect.poll(() => attachments(second)).toHaveLength(1)
  await expect.poll(() => status(first)).toContain('All 2 nodes are linked and in step')
  expect(await attachments(second)).toHaveLength(1)
})
