import { expect, test } from 'vitest'
import type { Logger } from '../../src/index.ts'
import { LinkLog } from '../../src/server/links/log.ts'
import type { LinkStatus } from '../../src/sync/status.ts'
import { directory } from './directory.ts'
import { runningNode } from './running.ts'

interface Line {
  readonly level: keyof Logger
  readonly message: string
  readonly fields: Record<string, unknown>
}

function listening(): { lines: Line[]; logger: Logger } {
  const lines: Line[] = []
  const at = (level: keyof Logger) => (fields: object, message: string) =>
    void lines.push({ level, message, fields: { ...fields } })
  return { lines, logger: { info: at('info'), warn: at('warn'), error: at('error') } }
}

test('a link is logged when it opens and when it is lost, and repeated failed dials are logged once', async () => {
  const leader = await runningNode({ id: 'leader' })
  const { lines, logger } = listening()
  const { url } = leader
  const node = await runningNode({ id: 'node', leader: url, logger })
  const linked = { level: 'info', message: 'linked', fields: { peer: 'leader', url, keys: ['**'] } }
  await expect.poll(() => lines).toMatchObject([linked])
  await leader.close()
  const failures = () => node.status().sync.waiting[0]?.failures ?? 0
  await expect.poll(failures).toBeGreaterThan(3)
  const reason = 'the link is closed: the node is stopping'
  expect(lines.slice(1)).toMatchObject([
    { level: 'warn', message: 'link lost', fields: { peer: 'leader', url, reason } },
    { level: 'warn', message: expect.stringContaining('keeps trying') as string, fields: { url } },
  ])
})

test('a cloned data directory is logged by the refusing and the refused node, and counted in a metric', async () => {
  const { lines, logger } = listening()
  const leader = await runningNode({ id: 'leader', logger })
  const told = listening()
  const options = { leader: leader.url, memory: false }
  await runningNode({ ...options, id: 'twin', data: await directory() })
  await expect.poll(() => lines.length).toBe(1)
  const twin = { ...options, id: 'twin', data: await directory(), logger: told.logger }
  await runningNode(twin)
  await expect.poll(() => told.lines).toMatchObject([{ level: 'warn' }])
  expect(told.lines[0]!.fields['reason']).toContain("node 'twin' runs twice")
  expect(lines).toMatchObject([
    { message: 'linked', fields: { peer: 'twin' } },
    { level: 'error', fields: { peer: 'twin' } },
  ])
  expect(await (await fetch(`${leader.url}/metrics`)).text()).toMatch(
    /^skerry_cloned_nodes\{peer="twin",address="[^"]*127\.0\.0\.1"\} 2$/m,
  )
})

test('both sides log when versions of a returning node are withheld, and when that ends', () => {
  const { lines, logger } = listening()
  const log = new LinkLog(logger)
  for (const count of [2, 0]) {
    log.tell({ type: 'withheld', peer: 'shop', count })
    log.tell({ type: 'unaccepted', peer: 'office', count })
  }
  expect(lines.map(({ level, message, fields }) => [level, fields, message])).toEqual([
    ['warn', { peer: 'shop', count: 2 }, expect.stringContaining('see skerry withheld')],
    [
      'warn',
      { peer: 'office', count: 2 },
      expect.stringContaining('decide there with skerry withheld'),
    ],
    ['info', { peer: 'shop' }, 'nothing of the peer is withheld any more'],
    ['info', { peer: 'office' }, 'the peer withholds nothing of this node any more'],
  ])
})

/** How the link with the leader is: open, and so far with a repair, if one is under way. */
function linkTo(peer: string, key?: string, done?: number): LinkStatus {
  const repairing = key === undefined ? undefined : { key, done, total: 9 }
  const unrepaired = key === undefined ? [] : [key]
  return { peer, open: true, repairing, unrepaired } as unknown as LinkStatus
}

test("the log reports a repair's progress, each figure once, and its outcome", () => {
  const { lines, logger } = listening()
  const log = new LinkLog(logger)
  const key = 'users/*'
  for (const done of [3, 3, 7]) log.follow([linkTo('leader', key, done)])
  log.follow([linkTo('leader')])
  log.follow([linkTo('leader')])
  const at = { peer: 'leader', key }
  expect(lines.splice(0)).toEqual([
    { level: 'info', message: 'repairing', fields: { ...at, done: 3, total: 9 } },
    { level: 'info', message: 'repairing', fields: { ...at, done: 7, total: 9 } },
    { level: 'info', message: 'repaired', fields: at },
  ])
  const cut = {
    level: 'info',
    message: 'the repair was interrupted, and continues with the next link',
    fields: at,
  }
  log.follow([linkTo('leader', key, 1)])
  log.follow([])
  expect(lines.splice(0).at(-1)).toEqual(cut)
  // It is back, and has yet to say what there is to repair.
  log.follow([linkTo('leader', key, 1)])
  log.follow([{ ...linkTo('leader'), open: false }])
  expect(lines.at(-1)).toEqual(cut)
})

test('the log reports repairs separately for each peer, and a pattern when the next one begins', () => {
  const { lines, logger } = listening()
  const log = new LinkLog(logger)
  log.follow([linkTo('a', 'x', 1), linkTo('b', 'x', 1)])
  log.follow([linkTo('a', 'y', 1), linkTo('b', 'x', 1)])
  log.follow([linkTo('a', 'y', 1), linkTo('b')])
  expect(lines.map(({ message, fields: { peer, key } }) => [message, peer, key])).toEqual([
    ['repairing', 'a', 'x'],
    ['repairing', 'b', 'x'],
    ['repaired', 'a', 'x'],
    ['repairing', 'a', 'y'],
    ['repaired', 'b', 'x'],
  ])
})
