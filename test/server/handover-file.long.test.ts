import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { turnEnd } from '../../src/runtime/event-loop.ts'
import { scratchDir } from '../cli/command.ts'
import { connected } from '../client/connected.ts'
import { releasedBuild } from '../released/builds.ts'
import { runningNode } from './running.ts'

const PATHS = Array.from({ length: 120 }, (_, n) => `articles/${n}`)

test('a returning device causes a scan only if the file is damaged, or another release has run since', async () => {
  const data = scratchDir()
  const directory = scratchDir()
  const file = join(data, 'kept-trees')
  /** Starts the node, lets the device catch up, and stops both. */
  async function countScans(): Promise<number> {
    const node = await runningNode({ memory: false, data })
    expect(existsSync(file)).toBe(false)
    const changed = node.store.seq === 0 ? PATHS : PATHS.slice(0, 3)
    await Promise.all(changed.map((path) => node.state.set(path, { run: node.store.run })))
    const expected = await node.state.list('articles/*')
    const scans = vi.spyOn(node.store, 'visit')
    // On a real disk, this read can take longer than the rest of the stop.
    const aside = node.store.aside.bind(node.store)
    vi.spyOn(node.store, 'aside').mockImplementation(async (limit) => {
      for (let turn = 0; turn < 100; turn++) await turnEnd()
      return aside(limit)
    })
    const device = connected(node.url, { offline: 'till', directory, keep: ['articles/*'] })
    await device.sync.caughtUp()
    const pick = ({ path, data }: { path: string; data: unknown }) => ({ path, data })
    expect((await device.list('articles/*')).map(pick)).toEqual(expected.map(pick))
    await node.close()
    await device.close()
    return scans.mock.calls.length
  }
  expect(await countScans()).toBe(1)
  expect(await countScans()).toBe(0)

  const bytes = readFileSync(file)
  bytes[bytes.length >> 1]! ^= 1
  writeFileSync(file, bytes)
  expect(await countScans()).toBe(1)

  const released = await (await releasedBuild('c1dcbf44')).createServer({ port: 0, data })
  await released.state.delete('articles/7')
  await released.close()
  expect(await countScans()).toBe(1)

  writeFileSync(file, '')
  expect(await countScans()).toBe(1)
})
