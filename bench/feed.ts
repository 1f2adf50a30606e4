/**
 * How soon does a waiting follower of the feed hear of a write, beside a watcher on a WebSocket? And what do 1,000
 * waiting followers of other globs cost a write? The sides take turns, so that a busy machine slows them alike.
 */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { Agent, type IncomingMessage, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { WebSocket } from 'ws'
import { percentile, printRatio } from './lib/figures.ts'
import { type ServedNode, startNode } from './lib/node.ts'

const WRITES = 2000
const WARM_UP = 500
const FOLLOWERS = 1000

const agent = new Agent({ keepAlive: true })

async function ask({ url }: ServedNode, target: string, body?: string): Promise<string> {
  const sent = request(`${url}/${target}`, { agent, method: body ? 'POST' : 'GET' }).end(body)
  const [answer] = (await once(sent, 'response')) as [IncomingMessage]
  if (answer.statusCode !== 200) throw new Error(await text(answer))
  return text(answer)
}

async function timed(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now()
  await work()
  return performance.now() - startMs
}

/** Measures two sides in turn, and prints the first beside the second. */
async function compare(what: string, peer: string, sides: ((n: number) => Promise<number>)[]) {
  const times = sides.map((): number[] => [])
  for (let n = 0; n < WARM_UP + WRITES; n++)
    for (const [at, side] of sides.entries()) times[at]!.push(await side(n))
  for (const p of [50, 99]) {
    const [ours, theirs] = times.map((all) => percentile(all.slice(WARM_UP), p / 100))
    printRatio(`${what}, p${p}`, { ours: ours!, theirs: theirs!, peer, unit: 'ms' })
  }
}

async function hearing(node: ServedNode): Promise<void> {
  const socket = new WebSocket(`${node.url.replace('http', 'ws')}/watched/1`)
  await once(socket, 'message')
  let cursor = 'now'
  /** Resolves to the time from sending a write until it is heard of. */
  const write = async (path: string, n: number, heard: Promise<unknown>): Promise<number> => {
    // A round trip lets the follower's request arrive first.
    await ask(node, 'healthz')
    const written = ask(node, path, `{"n":${n}}`)
    return (await Promise.all([timed(() => heard), written]))[0]
  }
  await ask(node, '_skerry/feed/followed/*')
  await compare('from a write to a waiting follower', 'to a watcher', [
    async (n) => {
      const page = ask(node, `_skerry/feed/followed/*?waitMs=60000&after=${cursor}`)
      const ms = await write('followed/1', n, page)
      cursor = (JSON.parse(await page) as { cursor: string }).cursor
      return ms
    },
    (n) => write('watched/1', n, once(socket, 'message')),
  ])
  socket.close()
}

/** The processor time of a node's main thread, in microseconds. Linux only. */
function cpuUs({ pid }: ServedNode): number {
  return Number(readFileSync(`/proc/${pid}/schedstat`, 'utf8').split(' ')[0]) / 1000
}

async function bystanders(followed: ServedNode, alone: ServedNode): Promise<void> {
  const glob = (n: number) => `_skerry/feed/shops/${n}/*?after=now`
  const waiting = Array.from({ length: FOLLOWERS }, (_, n) =>
    ask(followed, `${glob(n)}&waitMs=300000`),
  )
  await ask(followed, `${glob(FOLLOWERS)}&waitMs=3000`)
  const nodes = [followed, alone]
  let before: number[] = []
  const sides = nodes.map((node) => (n: number) => {
    if (n === WARM_UP && node === followed) before = nodes.map(cpuUs)
    return timed(() => ask(node, `shops/own/${n}`, `{"n":${n}}`))
  })
  const what = `a write beside ${FOLLOWERS} waiting followers of other globs`
  await compare(what, 'without', sides)
  const [ours, theirs] = nodes.map((node, at) => (cpuUs(node) - before[at]!) / WRITES)
  printRatio(`${what}, processor`, { ours: ours!, theirs: theirs!, peer: 'without', unit: 'µs' })
  // The stop answers the waiting requests.
  await Promise.all([followed.stop(), alone.stop(), ...waiting])
}

const node = await startNode()
await hearing(node)
await node.stop()
await bystanders(await startNode(), await startNode())
agent.destroy()
