import { expect, onTestFinished } from 'vitest'
import type { Server, ServerOptions } from '../../../src/index.ts'
import { Cutter } from '../../browser/cutter.ts'
import { releasedBuild } from '../../released/builds.ts'
import { runningNode } from '../../server/running.ts'
import { bulky, PATH } from './shop.ts'

export const LAMP = { price: 20, shelf: 'A1', left: 1 }
export const SALE = { left: -1 }
export const merge = ['stock/*']

/** Waits until all nodes show the data, in one version. */
export async function inStep(nodes: readonly Server[], data: object): Promise<void> {
  const shown = async () => {
    const entries = await Promise.all(nodes.map(({ state }) => state.get(PATH)))
    return [
      new Set(entries.map((entry) => entry?.version)).size,
      ...entries.map((entry) => entry?.data),
    ]
  }
  await expect.poll(shown).toEqual([1, ...nodes.map(() => data)])
}

/** Two shops that have the lamp of their office, and are disconnected from it. */
export async function cutOff(office: Server, options: ServerOptions = {}, lamp: object = LAMP) {
  const cutter = await Cutter.open(Number(new URL(office.url).port))
  const shop = (id: string) =>
    runningNode({ id, merge, leader: `http://${cutter.host}`, ...options })
  const [north, south] = [await shop('north'), await shop('south')]
  await office.state.set(PATH, lamp)
  await inStep([north, south], lamp)
  for (const each of [north, south]) {
    await expect
      .poll(() => each.status().sync.links[0])
      .toMatchObject({ open: true, unrepaired: [] })
  }
  cutter.cut()
  return { north, south, cutter }
}

/** Waits until the node's clock has passed a write, so that its next write is the later one. */
export async function after({ updated }: { updated: bigint }, node: Server): Promise<void> {
  await expect.poll(() => node.store.time() > updated, { interval: 2 }).toBe(true)
}

/** Starts a node of 0.9.0. */
export async function released(options: ServerOptions = {}): Promise<Server> {
  const release = await releasedBuild('c1dcbf44')
  const server = await release.createServer({ port: 0, memory: true, ...options })
  onTestFinished(() => server.close())
  await server.listen()
  return server
}

/** Fills a ledger at `first`. The server from `next`, on the same data, must know its keys and its folded rows. */
export async function expectFoldsKept(first: Server, next: () => Promise<Server> | Server) {
  const sale = { op: 'patch', form: 'add', path: PATH, data: '{"left":-1}' } as const
  const sell = ({ state }: Server, n: number) =>
    state.text.perform({ ...sale, idempotencyKey: `${n}` })
  await first.state.set(PATH, { left: 0 })
  for (let n = 0; n < 3; n++) await sell(first, n)
  const { updated: stamp } = await first.state.patch(PATH, { price: 1 })
  for (let n = 3; n < 20; n++) await sell(first, n)
  await first.state.text.batch(Array.from({ length: 64 }, (_, n) => ({ ...sale, data: bulky(n) })))
  const second = await next()
  const stocktake = { kind: 'patch', path: PATH, data: '{"left":100}', stamp } as const
  await second.state.text.deliver('c'.repeat(32), [stocktake])
  for (const n of [0, 5]) await sell(second, n)
  expect((await second.state.get<typeof LAMP>(PATH))?.data.left).toBe(83)
  expect(await second.store.notes('fold ')).not.toEqual([])
}
