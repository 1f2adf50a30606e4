import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'

/** Processes that have to start first, on a machine that may be busy. */
const MINUTES = { timeout: 600_000 }

async function example(...args: string[]): Promise<{ code: number | null; said: string }> {
  const child = spawn(process.execPath, ['examples/six-nodes.js', ...args], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  onTestFinished(() => void child.kill())
  let said = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => (said += text))
  const [code] = (await once(child, 'close')) as [number | null]
  return { code, said }
}

test(
  'a region loses its disks, and even a node that lost its own repairs all places',
  MINUTES,
  async () => {
    const { code, said } = await example('150', 'c1')
    expect({ code, said }).toMatchObject({ code: 0 })
    expect(said).toMatch(/^150 accepted at QUORUM; region c was killed on the way$/m)
    expect(said, 'the region was missed').toMatch(/^kept for its nodes: [1-9]\d* copies$/m)
    const [, repaired = ''] = said.split('region c is back with empty disks\n')
    expect(repaired).toMatch(/^events in the regions a b: [1-9]\d*$/m)
    expect(repaired).toMatch(/^events that lack replicas +0$/m)
    expect(repaired).toMatch(/^events in the regions a b c: 150\n\n/m)
    expect(said.match(/^scan from \w+: all events, in the order of keys$/gm)).toHaveLength(6)
  },
)

test('the example fails while events lack a copy in a region', MINUTES, async () => {
  // The first region may die before it has any copy, and then hints bring it all. The second one has copies to lose.
  const { code, said } = await example('30', '-', '-')
  expect(said).toMatch(/^[1-9]\d* events lack a copy in a region$/m)
  expect(code).toBe(1)
})
