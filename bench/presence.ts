/**
 * Measures what presence costs a node: 20 members who move at once, and 1,000 idle rooms of two. The peer is the same
 * job done by entries and watches, at a second node.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from '../src/client.ts'
import { printRatio } from './lib/figures.ts'
import { clientOf, startNode } from './lib/node.ts'
import { cpuSeconds, heldBytes } from './lib/process.ts'
import { builtClient } from './lib/side.ts'

const MEMBERS = 20
const ROOMS = 1000
const MOVE_MS = 100
const SECONDS = 10

const { presence } = await builtClient()

type Position = { readonly x: number; readonly by: number }
type Join = (client: Client, path: string, by: number) => Promise<Member>

interface Member {
  readonly move: (x: number) => unknown
  readonly subscribe: (listener: (all: readonly { data: Position }[]) => void) => unknown
}

const byPresence: Join = async (client, path, by) => {
  const room = presence(client, path, { x: 0, by })
  await new Promise((resolve, reject) => room.subscribe(() => room.live && resolve(0), reject))
  return { move: (x) => room.set({ x, by }), subscribe: (listener) => room.subscribe(listener) }
}

const byEntries: Join = async (client, path, by) => {
  const watch = client.watch<Position>(`${path}/*`)
  const move = (x: number) => client.set(`${path}/${by}`, { x, by })
  await move(0)
  return { move, subscribe: (listener) => watch.subscribe(listener) }
}

async function measure(join: Join) {
  const node = await startNode()
  const clients = await Promise.all(Array.from({ length: MEMBERS }, () => clientOf(node)))
  const percentOfCore = async (): Promise<number> => {
    const before = cpuSeconds(node.pid)
    await sleep(SECONDS * 1000)
    return (100 * (cpuSeconds(node.pid) - before)) / SECONDS
  }

  const members = await Promise.all(clients.map((client, by) => join(client, 'board', by)))
  const seen = new Set<number | undefined>()
  members[0]!.subscribe((all) => seen.add(all.find(({ data }) => data.by === 1)?.data.x))
  const timers = []
  for (const { move } of members) {
    // People don't move in step.
    await sleep(MOVE_MS / MEMBERS)
    timers.push(setInterval(() => move(Date.now()), MOVE_MS))
  }
  await percentOfCore()
  seen.clear()
  const moving = await percentOfCore()
  const positions = seen.size / SECONDS
  timers.forEach(clearInterval)

  const before = heldBytes(node.pid)
  for (const by of [0, 1])
    await Promise.all(
      Array.from({ length: ROOMS }, (_, n) => join(clients[(n + by) % MEMBERS]!, `rooms/${n}`, by)),
    )
  const megabytes = (heldBytes(node.pid) - before) / 1e6
  await sleep(1000)
  const idle = await percentOfCore()
  await Promise.all(clients.map((client) => client.close()))
  await node.stop()
  return { moving, positions, idle, megabytes }
}

const [ours, theirs] = [await measure(byPresence), await measure(byEntries)]
for (const [figure, what, unit] of [
  ['moving', `${MEMBERS} members who each move ten times a second`, '% of a core'],
  ['positions', 'positions of one member that another sees', 'a second'],
  ['idle', `${ROOMS} idle rooms`, '% of a core'],
  ['megabytes', 'growth of the process while they open', 'MB'],
] as const)
  printRatio(what, { ours: ours[figure], theirs: theirs[figure], peer: 'by entries', unit })
