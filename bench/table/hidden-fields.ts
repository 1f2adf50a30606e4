import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { WebSocket } from 'ws'
import { median } from '../lib/figures.ts'
import { startNode } from '../lib/node.ts'
import { cpuSeconds } from '../lib/process.ts'
import { builtClient } from '../lib/side.ts'
import type { Row } from './row.ts'

const SIZES = [10_000, 100_000]
const BATCH = 1000
const PER_SHELF = 100
const LISTS = 300
const ROUNDS = 3

const PERMISSIONS = {
  office: [{ verbs: ['read', 'write'] }],
  technician: [{ verbs: ['read'], paths: ['parts/*'], hide: ['cents'] }],
}

/** Measures the node's processor time for a list under `hide`. Beside it stands the same list of a user who sees all. */
export async function* hiddenFields(): AsyncGenerator<Row> {
  const dir = mkdtempSync(join(tmpdir(), 'skerry-bench-'))
  const tokenFile = join(dir, 'tokens.json')
  const tokens = Object.entries(PERMISSIONS).map(([name, rights]) => {
    return { name, token: `${name}-0123456789abcdef`, rights }
  })
  writeFileSync(tokenFile, JSON.stringify({ tokens }), { mode: 0o600 })
  const node = await startNode('--token-file', tokenFile, '--index', 'parts/*=shelf')
  const { connect } = await builtClient()
  const [office, technician] = tokens.map(({ token }) => connect(node.url, { token, WebSocket }))
  let stored = 0
  for (const entries of SIZES) {
    for (; stored < entries; stored += BATCH) {
      const numbers = Array.from({ length: BATCH }, (_, n) => stored + n)
      await office!.batch(numbers.map((n) => ({ op: 'set', path: `parts/${n}`, data: part(n) })))
    }
    const cost = async (client: typeof office): Promise<number> => {
      const before = cpuSeconds(node.pid)
      for (let n = 0; n < LISTS; n++)
        await client!.list('parts/*', { where: { shelf: n % (entries / PER_SHELF) } })
      return ((cpuSeconds(node.pid) - before) * 1000) / LISTS
    }
    const hidden: number[] = []
    const whole: number[] = []
    for (let round = 0; round < ROUNDS; round++) {
      whole.push(await cost(office))
      hidden.push(await cost(technician))
    }
    yield {
      question: `a list of ${PER_SHELF} by an index, under \`hide\`: processor`,
      entries,
      ours: median(hidden),
      unit: 'ms',
      peers: [{ name: 'nothing hidden', value: median(whole) }],
      goal: { bound: '≤', value: 3 },
    }
  }
  await Promise.all([office!.close(), technician!.close()])
  await node.stop()
  rmSync(dir, { recursive: true })
}

function part(n: number) {
  return { name: `Part ${n}`, shelf: Math.floor(n / PER_SHELF), stock: n % 17, cents: 100 + n }
}
