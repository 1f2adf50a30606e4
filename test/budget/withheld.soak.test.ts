import { expect, test } from 'vitest'
import type { NodeStatus } from '../../src/server/health/health.ts'
import { directory } from '../server/directory.ts'
import { CappedNode, PATIENCE, scaled } from './node.ts'
import { wide } from './shapes.ts'

/** Long data. Its wide character doubles its memory, so that 20 such versions exceed the heap. */
const LONG = `"${wide(scaled(8_400_000))}"`

const PATHS = Array.from({ length: 20 }, (_, at) => `old/${at}`)
const keys = ['old/*']

test(
  'many long withheld versions are counted, listed, released and dropped within the heap',
  PATIENCE,
  async () => {
    const data = await directory()
    const node = await CappedNode.scaled({ data, memory: false, keys, horizon: 1000 })
    const json = async <T>(...request: Parameters<CappedNode['send']>) =>
      JSON.parse((await node.send(...request)).text) as T
    for (const path of PATHS) {
      await node.status('POST', `_pivot/pivot/${path}`, `{"created":1,"data":${LONG}}`)
    }
    // A new link makes the node count the withheld versions of each peer.
    const peer = await CappedNode.scaled({ peers: [node.url], keys })
    const links = async () => (await json<NodeStatus>('GET', '_skerry/status')).sync.links
    await expect.poll(links).toMatchObject([{ open: true, unrepaired: [] }])
    await peer.kill()
    const { withheld } = await json<{ withheld: unknown[] }>('GET', '_skerry/withheld')
    expect(withheld).toHaveLength(20)
    const decision = JSON.stringify({ release: PATHS.slice(2), drop: PATHS.slice(0, 2) })
    expect(await json('POST', '_skerry/withheld', decision)).toEqual({ released: 18, dropped: 2 })
    expect(await json('GET', '_skerry/withheld')).toEqual({ count: 0, withheld: [] })
    expect(await json('GET', 'old/*?count')).toMatchObject({ count: 18 })
  },
)
