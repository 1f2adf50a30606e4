import { expect, test } from 'vitest'
import { directory } from '../server/directory.ts'
import { CappedNode, PATIENCE, scaled } from './node.ts'
import { wide } from './shapes.ts'

/** So many long texts exceed the heap, so a node that keeps them all ends. */
const TIMES = Array.from({ length: 32 }, (_, at) => at)
/** So many exceed the share of watches and filtered lists. */
const FEW = TIMES.slice(0, 4)
const LONG = 'x'.repeat(scaled(9_000_000))
const LARGEST = `{"text":"${wide(scaled(9_900_000))}"}`
const BLANK = ' '.repeat(LONG.length)

/** V8 copies only substrings below 13 characters. A longer one keeps the whole text in memory. */
const SHORT = '{"name":"longer than thirteen"}'
const ENTRY = `{"kept":${SHORT},"text":"${LONG}"}`
const pathOf = (at: number) => `box/longer-than-thirteen-${at}`

const timestamp = () => BigInt(Date.now()) * 1_000_000n

type Way = (node: CappedNode, path: string) => Promise<unknown>

const post = async (node: CappedNode, ...request: [string, string]) =>
  expect(await node.status('POST', ...request)).toBe(200)

const RESULT = /^1\n\{"result":(?!.*error)/

const tell = async (node: CappedNode, fields: string) =>
  expect(await node.tell(`{"id":1,${fields}}`)).toMatch(RESULT)

/** Watches the targets on one socket, and waits until each has its snapshot or is refused. */
async function watch(node: CappedNode, targets: string[]) {
  const [socket, served, count] = [await node.socket(), new Set<number>(), { refused: 0 }]
  socket.on('message', (data: Buffer) => {
    const head = data.toString('latin1', 0, 200)
    if (head.includes('WATCH_TOO_LARGE')) count.refused++
    if (/"snapshot":true|WATCH_TOO_LARGE/.test(head)) served.add(parseInt(head))
  })
  targets.forEach((path, id) => socket.send(JSON.stringify({ id, op: 'watch', path })))
  await expect.poll(() => served.size, { timeout: 120_000 }).toBe(targets.length)
  return count
}

/** Calls `write` seven times, and fails if the last three leave their long texts in the heap. */
async function assertNotKept(node: CappedNode, write: (at: number) => Promise<unknown>, way = '') {
  // The feed keeps the newest changes up to 16 Mi characters, so fill that first.
  for (const at of FEW) await write(at)
  const before = await node.heapMb()
  for (const at of [4, 5, 6]) await write(at)
  expect((await node.heapMb()) - before, way).toBeLessThan((2 * LONG.length) / 1e6)
}

/** The ways in which a short entry arrives as a part of a long text. */
const PARTS: Record<string, Way> = {
  'a batch': (node, path) =>
    post(node, '_skerry/batch', `[{"op":"set","path":"${path}","data":${SHORT}}${BLANK}]`),
  'a message': (node, path) => tell(node, `"op":"set","path":"${path}",${BLANK}"data":${SHORT}`),
  'an offline write': (node, path) => {
    const write = `{"kind":"set","path":"${path}","stamp":${timestamp()},"data":${SHORT}}`
    return tell(node, `"op":"deliver","client":"${'a'.repeat(32)}","data":[${write}${BLANK}]`)
  },
  'an import': (node, path) => {
    const times = `"created":${timestamp()},"updated":0,"origin":"longer-than-thirteen"`
    return post(node, '_skerry/import', `{"path":"${path}",${times},"data":${SHORT}${BLANK}}\n`)
  },
  'a pivot write': (node, path) =>
    post(node, `_pivot/pivot/${path}`, `{"created":${timestamp()},"data":${SHORT}${BLANK}}`),
  'a patch that keeps one field': async (node, path) => {
    await post(node, path, ENTRY)
    const patch = '[{"op":"move","from":"/kept","path":""}]'
    expect(await node.status('PATCH', path, patch, 'application/json-patch+json')).toBe(200)
  },
}

/** The loads that keep many long texts in memory, unless the node counts them. */
const LOADS: Record<string, (node: CappedNode) => Promise<unknown>> = {
  'long messages to long paths': async (node) => {
    await assertNotKept(node, (at) =>
      tell(node, `"op":"set","path":"${pathOf(at)}","data":${ENTRY}`),
    )
  },
  'watched entries that grow, and new watches of their lists': async (node) => {
    const [grown, lists] = [
      await watch(
        node,
        FEW.map((at) => `box/${at}/a`),
      ),
      FEW.map((at) => `box/${at}/*`),
    ]
    for (const at of FEW) await post(node, `box/${at}/a`, ENTRY)
    await expect.poll(() => grown.refused).toBe(FEW.length - 2)
    expect((await watch(node, lists)).refused).toBe(FEW.length)
    expect(
      (
        await watch(
          node,
          lists.map((glob) => `${glob}\n{"where":{"n":1}}`),
        )
      ).refused,
    ).toBe(0)
  },
  'small batches that patch the largest entries': async (node) => {
    const paths = TIMES.slice(0, 10).map((at) => `filtered/${at % 2}`)
    for (const path of new Set(paths)) await post(node, path, LARGEST)
    const batch = (path: string, at: number) =>
      `[{"op":"patch","path":"${path}","data":{"n":${at}}}]`
    await Promise.all(paths.map((path, at) => post(node, '_skerry/batch', batch(path, at))))
  },
  'the snapshots of subscribers that read nothing': async (node) => {
    await post(node, 'a', LARGEST)
    for (const at of TIMES.slice(0, 16)) {
      const socket = await node.socket()
      socket.send('{"id":1,"op":"watch","path":"a"}')
      socket.pause()
      expect(await node.status('PATCH', 'a', `{"n":${at}}`)).toBe(200)
    }
  },
  'the entries under a readList filter': async (node) => {
    for (const at of FEW) await post(node, `ranked/${at}`, ENTRY)
    for (const target of ['ranked/*', 'ranked/*?limit=1', '*/*?count', '?api=keys']) {
      expect(await node.send('GET', target), target).toMatchObject({
        status: 413,
        code: 'LIST_TOO_HEAVY',
      })
    }
    expect(await node.status('GET', 'ranked/0')).toBe(200)
  },
  'the spare entries of a watch with a limit': async (node) => {
    const newest = await watch(node, ['box/*\n{"limit":1}'])
    for (const at of FEW) await post(node, `box/${at}`, ENTRY)
    await expect.poll(() => newest.refused).toBe(1)
  },
  'long entries that a read filter shortens': async (node) => {
    const list = await watch(node, ['brief/*'])
    await assertNotKept(node, async (at) => {
      await post(node, `brief/${at}`, ENTRY)
      expect((await node.send('GET', `brief/${at}`)).text).toContain(`{"kept":${SHORT}}`)
    })
    expect((await node.send('GET', 'brief/*')).text.split(SHORT)).toHaveLength(8)
    expect(list.refused).toBe(0)
  },
}

async function start() {
  return CappedNode.scaled({ memory: false, keys: ['box/*'], data: await directory() })
}

test('a short entry does not keep the long text that it came in', PATIENCE, async () => {
  const node = await start()
  let written = 0
  for (const way of Object.keys(PARTS)) {
    await assertNotKept(node, () => PARTS[way]!(node, pathOf(written++)), way)
    expect((await node.send('GET', 'box/*')).text.split(SHORT), way).toHaveLength(written + 1)
  }
})

test.for(Object.keys(LOADS))('%s stay within the heap', PATIENCE, async (load) => {
  const node = await start()
  await LOADS[load]!(node)
  expect(await node.status('GET', 'healthz')).toBe(200)
})

// These two keep their full size: a backlog forms only while the node works more slowly than messages arrive.

const onDisk = async () =>
  CappedNode.start({ memory: false, keys: ['box/*'], data: await directory() })

test('long messages on many sockets at once stay within the heap', PATIENCE, async () => {
  const node = await onDisk()
  const entry = `{"kept":${SHORT},"text":"${'x'.repeat(9_000_000)}"}`
  const message = `{"id":1,"op":"set","path":"a","data":${entry}}`
  // The node drops the sockets beyond one caller's share, and a client then connects again.
  await Promise.all(TIMES.map(() => expect.poll(() => node.tell(message)).toMatch(RESULT)))
})

test('bursts of short messages on many sockets stay within the heap', PATIENCE, async () => {
  const node = await onDisk()
  const set = (id: number) => `{"id":${id},"op":"set","path":"a","data":"€${'x'.repeat(60_000)}"}`
  const burst = [...Array<string>(100).fill(set(2)), set(1)]
  for (const answer of await Promise.all(TIMES.map(() => node.tell(...burst))))
    expect(answer).toMatch(RESULT)
})
