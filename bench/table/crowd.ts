import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { WebSocket } from 'ws'
import { clientOf, startNode } from '../lib/node.ts'
import { mainThreadMs } from '../lib/process.ts'
import { freePort } from '../lib/program.ts'
import { builtClient } from '../lib/side.ts'
import type { Row } from './row.ts'

const USERS = 200
const ENTRIES = 20_000
const BATCH = 1000

/** Measures a restarted node's processor time until all devices have caught up. Each keeps its own entries by `where`. */
export async function* crowd(): AsyncGenerator<Row> {
  yield {
    question: `${USERS} users with their own \`where\` return after a crash: processor`,
    ...{ entries: ENTRIES, ours: await returnMs(), unit: 'ms' },
    peers: [{ name: 'with an index', value: await returnMs('--index', 'stops/*=driver') }],
    goal: { bound: '≤', value: 3 },
  }
}

async function returnMs(...options: string[]): Promise<number> {
  let node = await startNode('--port', `${await freePort()}`, ...options)
  const writer = await clientOf(node)
  for (let from = 0; from < ENTRIES; from += BATCH) {
    const numbers = Array.from({ length: BATCH }, (_, n) => from + n)
    const stop = (n: number) => ({ driver: n % USERS, street: `Quay ${n}`, parcels: 2 })
    await writer.batch(numbers.map((n) => ({ op: 'set', path: `stops/${n}`, data: stop(n) })))
  }
  await writer.close()
  const { connect } = await builtClient()
  const dir = mkdtempSync(join(tmpdir(), 'skerry-bench-'))
  const devices = Array.from({ length: USERS }, (_, driver) => {
    const storage = { offline: `app ${driver}`, directory: join(dir, `${driver}`) }
    return connect(node.url, {
      ...storage,
      WebSocket,
      keep: [{ glob: 'stops/*', where: { driver } }],
    })
  })
  const caughtUp = () => Promise.all(devices.map(({ sync }) => sync.caughtUp()))
  try {
    await caughtUp()
    // A clean stop would save the lists' hash trees, and nothing would be read.
    node = await node.restart('SIGKILL')
    const ms = await mainThreadMs(node.pid, caughtUp)
    for (const [driver, device] of devices.entries()) {
      const { length } = await device.list('stops/*', { where: { driver } })
      if (length !== ENTRIES / USERS) throw new Error(`a device has ${length} entries`)
    }
    return ms
  } finally {
    await Promise.all(devices.map((device) => device.close()))
    await node.stop()
    rmSync(dir, { recursive: true })
  }
}
