import { expect, onTestFinished } from 'vitest'
import { WebSocket } from 'ws'
import { Client } from '../../../src/client/client.ts'
import type { ClientOptions } from '../../../src/client/options.ts'
import { system } from '../../../src/client/system.ts'
import { photo, stored } from '../../features/files/scene.ts'
import { runningNode } from '../../server/running.ts'
import { LastingEngine } from './lasting.ts'

export const WITHOUT_FILES = { glob: 'jobs/*', files: false }
/** Such a file takes one request. */
export const BYTES = 100

/** A node with a photo in each of two jobs, and a phone whose tabs share one storage. */
export async function fieldService() {
  const node = await runningNode()
  const done = await stored(node, 'jobs/done', BYTES)
  await stored(node, 'jobs/open', BYTES)
  await node.state.patch('jobs/open', { open: true })
  const engines = new Map<string, LastingEngine>()
  const storage = async (name: string) =>
    engines.get(name) ?? engines.set(name, new LastingEngine()).get(name)!
  const downloads: string[] = []
  const fetch: typeof system.fetch = (url, request) => {
    const job = /files\/jobs\/(\w+)/.exec(String(url))?.[1]
    if (job) downloads.push(job)
    return system.fetch(url, request)
  }
  const offline = crypto.randomUUID()
  const openTab = (keep: NonNullable<ClientOptions['keep']>, url = node.url) => {
    const tab = new Client(url, { offline, storage, WebSocket, keep }, { ...system, fetch })
    onTestFinished(async () => void (await tab.close()))
    return tab
  }
  return { node, done, downloads, openTab }
}

/** Waits until the tab has sent a file, after which it has also compared its files with its entries. */
export async function settle(tab: Client): Promise<void> {
  await tab.sync.caughtUp()
  await tab.set('notes/1', await tab.files.put(photo(BYTES).blob))
  await expect.poll(() => tab.sync.state.files).toEqual({ unsent: 0, unsentBytes: 0, missing: 0 })
}
