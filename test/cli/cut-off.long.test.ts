import { randomBytes } from 'node:crypto'
import { mkdirSync, readdirSync, rmSync } from 'node:fs'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { runningNode } from '../server/running.ts'
import { scratchDir } from './command.ts'
import { run } from './in-process.ts'

/** Bytes that pass before the way to the node breaks. */
const PASSED = 5000

/**
 * A proxy that speaks HTTP/1.0 to the node: nothing tells it how long an answer is, so it passes on what came as if it
 * were all.
 */
async function cuttingProxy(node: string): Promise<string> {
  const proxy = createServer(({ method, url, headers }, answer) => {
    const asked = request(new URL(url!, node), { method, headers }, (answered) => {
      let passed = 0
      answer.writeHead(answered.statusCode!, answered.headers)
      answered.on('data', (piece: Buffer) => {
        answer.write(piece.subarray(0, PASSED - passed))
        passed += piece.length
        if (passed > PASSED) answered.destroy()
      })
      answered.on('error', () => undefined).on('close', () => answer.end())
    })
    asked.on('error', () => undefined).end()
  })
  onTestFinished(() => void proxy.close())
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve))
  return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`
}

test(
  'an answer that a proxy passes on in part does not count as whole',
  { timeout: 300_000 },
  async () => {
    const dir = scratchDir()
    const node = await runningNode({
      ...{ memory: false, data: join(dir, 'data') },
      cluster: { name: 'c' },
      events: { replicationFactor: 1 },
    })
    await Promise.all(
      Array.from({ length: 200 }, async (_, n) => {
        // Text that compresses well would be through before the way breaks.
        const text = randomBytes(50).toString('hex')
        await node.state.set(`a/${n}`, text)
        await fetch(`${node.url}/_skerry/events`, { method: 'POST', body: JSON.stringify(text) })
      }),
    )
    const url = await cuttingProxy(node.url)
    const out = join(dir, 'out')
    const answers = [
      ['list', 'a/*', '--json'],
      ['export', join(out, 'all.ndjson')],
      ['export', join(out, 'all.ndjson.gz')],
      ['export', '-'],
      ['events', 'export', join(out, 'events.ndjson')],
      ['events', 'scan'],
      ['history', '--since', '1h', '--json'],
    ]
    mkdirSync(out)
    for (const args of answers) {
      const cut = await run([...args, `--url=${url}`])
      expect({ args, code: cut.code }).toEqual({ args, code: 1 })
      expect(cut.stderr).toMatch(/^SKERRY_NODE_UNREACHABLE: the answer of \S+ was cut off: /m)
      expect(readdirSync(out)).toEqual([])
      // The same through no proxy.
      const whole = await run([...args, `--url=${node.url}`])
      expect({ args, code: whole.code }).toEqual({ args, code: 0 })
      for (const file of readdirSync(out)) rmSync(join(out, file))
    }
  },
)
