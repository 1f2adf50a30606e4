import { onTestFinished } from 'vitest'
import { WebSocket } from 'ws'
import type { ClientOptions, Entry } from '../../../src/client.ts'
import type { Server } from '../../../src/index.ts'
import { LinkProxy } from '../../../src/testing.ts'
import { scratchDir } from '../../cli/command.ts'
import { connected } from '../connected.ts'

/** An address at which nothing listens. */
export const NOWHERE = '127.0.0.1:1'

/** A device with one storage. `start` closes its client, and opens one at a node, or without any. */
export function tablet(options: ClientOptions = {}) {
  const directory = scratchDir()
  const line = { bytes: 0, longest: 0 }
  class Metered extends WebSocket {
    constructor(url: string, protocols?: string[]) {
      super(url, protocols)
      this.on('message', ({ length }: Buffer) => {
        line.bytes += length
        line.longest = Math.max(line.longest, length)
      })
    }
    override send(text: string): void {
      line.bytes += text.length
      super.send(text)
    }
  }
  let client: ReturnType<typeof connected> | undefined
  const start = async (node?: { url: string | string[] }, more: ClientOptions = {}) => {
    await client?.close()
    line.bytes = 0
    const all = { offline: 'app', directory, WebSocket: Metered, ...options, ...more }
    return (client = connected(node?.url ?? NOWHERE, all))
  }
  const visit = async (...given: Parameters<typeof start>) => {
    const started = await start(...given)
    await started.sync.caughtUp()
    return started
  }
  return { start, visit, line, directory }
}

export async function lineTo({ url }: Server): Promise<LinkProxy> {
  const line = await LinkProxy.open(url)
  onTestFinished(() => line.close())
  return line
}

export function dataOf(entries: readonly Entry[] = []): Record<string, unknown> {
  return Object.fromEntries(entries.map(({ index, data }) => [index, data]))
}
