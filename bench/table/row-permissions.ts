import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { WebSocket } from 'ws'
import { median } from '../lib/figures.ts'
import { startNode } from '../lib/node.ts'
import { cpuSeconds } from '../lib/process.ts'
import { builtClient } from '../lib/side.ts'
import type { DataSet, Row } from './row.ts'

const SHARE = 0.1
const USERS = 200
const BATCH = 1000
const [WRITES, ROUNDS] = [2000, 3]

/** A prime, so that the writes come in no order. */
const STRIDE = 7919

const tokenOf = (name: string) => `${name}-0123456789abcdef`
const carerOf = (n: number) => `carer${n % USERS}`

/**
 * Measures the node's processor time for a patch, while each user watches their own entries under a row-level
 * permission. Beside it stands the same patch in a glob that nobody watches.
 */
export async function* rowPermissions(data: DataSet): AsyncGenerator<Row> {
  const [entries, tokenFile] = [data.entries * SHARE, join(data.dir, 'carers.json')]
  const names = Array.from({ length: USERS }, (_, n) => carerOf(n))
  const roles = {
    office: [{ verbs: ['read', 'write'] }],
    carer: [{ verbs: ['read'], paths: ['visits/*'], where: { carer: '{sub}' } }],
  }
  const tokens = ['office', ...names].map((name) => {
    return { name, token: tokenOf(name), roles: [name.replace(/\d+$/, '')] }
  })
  writeFileSync(tokenFile, JSON.stringify({ roles, tokens }), { mode: 0o600 })
  const indexes = ['visits', 'unwatched'].flatMap((folder) => ['--index', `${folder}/*=carer`])
  const node = await startNode('--token-file', tokenFile, ...indexes)
  const { connect } = await builtClient()
  const [office, ...carers] = tokens.map(({ token }) => connect(node.url, { token, WebSocket }))
  for (const folder of ['visits', 'unwatched']) {
    for (let from = 0; from < entries; from += BATCH) {
      const numbers = Array.from({ length: Math.min(BATCH, entries - from) }, (_, n) => from + n)
      const visit = (n: number) => ({ carer: carerOf(n), client: `Client ${n}`, status: 0 })
      await office!.batch(
        numbers.map((n) => ({ op: 'set', path: `${folder}/${n}`, data: visit(n) })),
      )
    }
  }
  await Promise.all(
    carers.map((carer) => new Promise((resolve) => carer.watch('visits/*', resolve))),
  )
  let status = 0
  const cost = async (folder: string): Promise<number> => {
    const before = cpuSeconds(node.pid)
    for (let n = 0; n < WRITES; n++)
      await office!.patch(`${folder}/${(++status * STRIDE) % entries}`, { status })
    return ((cpuSeconds(node.pid) - before) * 1000) / WRITES
  }
  const [watched, unwatched] = [[] as number[], [] as number[]]
  for (let round = 0; round < ROUNDS; round++) {
    unwatched.push(await cost('unwatched'))
    watched.push(await cost('visits'))
  }
  await Promise.all([office!, ...carers].map((client) => client.close()))
  await node.stop()
  yield {
    question: `a patch while ${USERS} users watch their own entries: processor`,
    ...{ entries, ours: median(watched), unit: 'ms' },
    peers: [{ name: 'nobody watches', value: median(unwatched) }],
    goal: { bound: '≤', value: 3 },
  }
}
