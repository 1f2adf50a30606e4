import { expect, test, vi } from 'vitest'
import { sleep } from '../../../src/core/sleep.ts'
import { ResponseError } from '../../../src/core/receiver.ts'
import { undelivered } from '../../../src/features/webhooks/status.ts'
import { SimulatedNode } from './simulated.ts'

const MINUTE_MS = 60_000
const started = () => new SimulatedNode().start()

function refuse(): never {
  throw new ResponseError(503)
}

/** Returns a node whose receiver has got `a/0`, and refuses all else. */
async function inOutage() {
  const node = await started()
  await node.set('a/0', 0)
  await node.catchUp()
  node.respond = refuse
  return node
}

test.each([
  ['now', ['a/2=2']],
  ['start', ['a/1=1', 'a/2=2']],
] as const)(
  'a webhook from %s keeps its first position through a crash',
  async (from, expected) => {
    const node = new SimulatedNode()
    node.options.from = from
    node.respond = refuse
    await node.start(() => node.state.set('a/1', '1'))
    await node.set('a/2', 2)
    await node.crash()
    expect(await node.catchUp()).toEqual(expected)
  },
)

test('conditions choose among entries, and a glob delete sends each path', async () => {
  const node = new SimulatedNode()
  node.options.where = { paid: true }
  await node.start()
  await node.set('a/1', { paid: false })
  await node.set('b/1', { paid: true })
  await node.set('a/2', { paid: true })
  await node.delete('a/*')
  expect(await node.catchUp()).toEqual(['a/2={"paid":true}', 'a/1 deleted', 'a/2 deleted'])
})

test('a glob delete of more than a page sends each path', async () => {
  const node = new SimulatedNode()
  const paths = Array.from({ length: 2500 }, (_, n) => `a/${n}`)
  await node.start(() => Promise.all(paths.map((path) => node.state.set(path, '0'))))
  await node.delete('a/*')
  expect((await node.catchUp()).sort()).toEqual(paths.map((path) => `${path} deleted`).sort())
})

test.each([
  [undefined, [1, 2, 4, 8, 16, 32, 60, 60]],
  [0, [1, 1, 1]],
  [90_000, [90, 90]],
  [Infinity, [3600]],
])('with a Retry-After of %s ms, retries come after %j s', async (retryAfterMs, delays) => {
  const node = await started()
  const times: number[] = []
  node.respond = () => {
    if (times.push(node.env.monotonicMs()) <= delays.length)
      throw new ResponseError(429, retryAfterMs)
  }
  await node.set('a/1', 1)
  await node.env.advance(61 * MINUTE_MS)
  expect(times.slice(1).map((ms, n) => Math.round((ms - times[n]!) / 1000))).toEqual(delays)
  expect(node.received).toEqual(['a/1=1'])
})

test('five minutes of failures are a finding, and undelivered changes are only on this node', async () => {
  const node = await inOutage()
  await node.set('a/1', 1)
  await node.env.advance(4 * MINUTE_MS)
  expect(node.findings).toBe('')
  expect(undelivered(await node.hook.inspect())).toMatchObject([{ path: 'a/1' }])
  await node.env.advance(MINUTE_MS)
  expect(node.findings).toMatch(/'books' to books.example: .*503.*a\/1, is 5 min old/)
  await node.catchUp()
  expect([node.findings, undelivered(await node.hook.inspect())]).toEqual(['', []])
})

test('a refused entry is a finding though its new versions let others through, until it is corrected', async () => {
  const node = await started()
  node.respond = ({ data }) => data === 'bad' && refuse()
  for (let n = 1; n <= 6; n++) {
    await node.set(`a/${n}`, n)
    await node.set('a/busy', 'bad')
    await node.env.advance(MINUTE_MS)
  }
  expect(node.received).toHaveLength(6)
  expect(node.findings).toContain('a/busy')
  await node.set('a/busy', 'good')
  await node.env.advance(MINUTE_MS)
  expect([node.findings, node.received.at(-1)]).toEqual(['', 'a/busy="good"'])
})

test('a skip passes only the refused change, and never one that is merely under way', async () => {
  const node = await inOutage()
  await node.set('a/1', 1)
  await node.set('a/2', 2)
  node.respond = (_, signal) => sleep(node.env, 20_000, signal).then(refuse)
  expect(await node.env.pass(node.hook.skip())).toBe('a/1')
  await node.env.advance(1)
  await expect(node.env.pass(node.hook.skip())).rejects.toThrow('not stuck')
  await node.crash()
  expect(await node.catchUp()).toEqual(['a/2=2'])
})

test('a skip after the refused entry was corrected does not pass the next change', async () => {
  const node = await inOutage()
  await node.set('a/1', 'bad')
  await node.set('a/2', 2)
  await node.set('a/1', 1)
  node.respond = (_, signal) => sleep(node.env, 20_000, signal).then(refuse)
  await node.env.advance(2000)
  expect(await node.env.pass(node.hook.skip())).toBe('a/1')
  expect(await node.catchUp()).toEqual(['a/2=2', 'a/1=1'])
})

test('a skip after a failure of the store passes nothing', async () => {
  const node = await started()
  vi.spyOn(node.store, 'saveNotes').mockRejectedValueOnce(new Error('the disk is full'))
  await node.set('a/1', 1)
  node.respond = (_, signal) => sleep(node.env, 20_000, signal).then(refuse)
  await node.set('a/2', 2)
  await node.env.advance(2000)
  await expect(node.env.pass(node.hook.skip())).rejects.toThrow('not stuck')
  expect(await node.catchUp()).toEqual(['a/1=1', 'a/2=2'])
})

test.each([
  ['now', ['b/2=2']],
  ['start', ['b/1=1', 'b/2=2']],
] as const)('a changed path is a finding until a reset from %s', async (from, expected) => {
  const node = await started()
  node.options.path = 'b/*'
  await node.crash()
  await node.set('b/1', 1)
  expect(await node.catchUp()).toEqual([])
  expect(node.findings).toContain('its path has changed')
  expect(undelivered(await node.hook.inspect())).toHaveLength(1)
  await node.env.pass(node.hook.reset(from))
  await node.set('b/2', 2)
  expect([await node.catchUp(), node.findings]).toEqual([expected, ''])
})

test('purged deletes are a finding until it is dismissed, and all other changes arrive', async () => {
  const node = await inOutage()
  await node.set('a/1', 1)
  await node.delete('a/0')
  expect(await node.purge()).toBe(1)
  expect(await node.catchUp()).toEqual(['a/1=1'])
  await node.env.pass(node.hook.reset('start'))
  await node.crash()
  await node.catchUp()
  expect(node.findings).toContain('deletes were purged')
  await node.env.pass(node.hook.dismissGap())
  await node.crash()
  expect([await node.catchUp(), node.findings]).toEqual([[], ''])
})

test.each([
  ['was behind', true, [], /removed webhook/],
  ['had caught up', false, [], /^$/],
  ['is still configured', true, ['books'], /^$/],
])(
  'a new name reports a gap only if needed: the old one %s',
  async (_, isBehind, otherNames, finding) => {
    const node = await inOutage()
    if (isBehind) await node.set('a/1', 1)
    await Object.assign(node, { name: 'accounts', otherNames }).crash()
    expect(await node.catchUp()).toEqual([])
    expect(node.findings).toMatch(finding)
  },
)

test('a reset does not hide the purge of a delete that is still to be sent', async () => {
  const node = await inOutage()
  await node.delete('a/0')
  await node.env.pass(node.hook.reset('start'))
  await node.purge()
  await node.catchUp()
  expect(node.findings).toContain('deletes were purged')
})

test('the purge of other paths is no finding, and an idle webhook writes nothing', async () => {
  const node = await started()
  await node.set('b/1', 1)
  await node.delete('b/1')
  await node.catchUp()
  expect(await node.purge()).toBe(1)
  await node.crash()
  await node.catchUp()
  const write = vi.spyOn(node.disk, 'write')
  await node.env.advance(10 * MINUTE_MS)
  expect([node.findings, write.mock.calls]).toEqual(['', []])
})

test('while its position can’t be saved, a webhook repeats nothing and says why', async () => {
  const node = await started()
  const save = vi.spyOn(node.store, 'saveNotes').mockRejectedValue(new Error('the disk is full'))
  await node.set('a/1', 1)
  await node.set('a/2', 2)
  await node.env.advance(6 * MINUTE_MS)
  expect(node.findings).toContain('the disk is full')
  save.mockRestore()
  expect([await node.catchUp(), node.findings]).toEqual([['a/1=1', 'a/2=2'], ''])
})

test('a position whose commit crosses a loss of data is not trusted', async () => {
  const node = await inOutage()
  await node.set('a/1', 1)
  const save = node.store.saveNotes.bind(node.store)
  vi.spyOn(node.store, 'saveNotes').mockImplementationOnce((records) =>
    node.store.renewEpoch().then(() => save(records)),
  )
  expect(await node.catchUp()).toEqual(['a/1=1', 'a/0=0', 'a/1=1'])
  expect(node.findings).toContain('has lost data')
})

test('a standby sends nothing, moves no position, and reports that nobody sends', async () => {
  const node = await started()
  await node.env.pass(node.hook.setRole('standby'))
  await node.env.advance(10 * MINUTE_MS)
  expect(node.findings).toBe('')
  await node.set('a/1', 1)
  await node.env.advance(8 * MINUTE_MS)
  expect(node.received).toEqual([])
  expect(node.findings).toContain('the server that runs the links lacks this webhook')
  await expect(node.env.pass(node.hook.reset('now'))).rejects.toThrow('another server')
  await node.env.pass(node.hook.setRole('sender'))
  expect([await node.catchUp(), node.findings]).toEqual([['a/1=1'], ''])
})

test('only a large entry waits for memory, and a failure or a stop releases it', async () => {
  const node = await new SimulatedNode().start()
  const release = await node.budget.take('a client', 1e6)
  await node.set('a/small', 1)
  await node.set('a/large', 'x'.repeat(100_000))
  expect(await node.catchUp()).toHaveLength(1)
  await node.crash()
  const held: number[] = []
  node.respond = () => {
    held.push(node.budget.held)
    throw new Error('down')
  }
  release()
  await node.env.advance(400)
  expect(held[0]).toBeGreaterThan(200_000)
  expect([node.budget.held, node.hook.status.retryInMs]).toEqual([0, 600])
  expect(await node.catchUp()).toHaveLength(1)
  expect([node.budget.held, node.hook.status.retryInMs]).toEqual([0, undefined])
})

test('a stop before or during the wait for memory ends it, and runs no task', async () => {
  const { budget, memory } = new SimulatedNode()
  await budget.take('a client', 1e6)
  const [stop, task] = [new AbortController(), vi.fn()]
  const waiting = memory.whileReserved(1, stop.signal, task)
  stop.abort()
  await Promise.all([waiting, memory.whileReserved(1, stop.signal, task)])
  expect(task).not.toHaveBeenCalled()
})

test('a webhook does not read the feed while another one reads it', async () => {
  const node = await started()
  void node.memory.inTurn(() => sleep(node.env, 1000))
  await node.set('a/1', 1)
  expect(node.received).toEqual([])
  expect(await node.catchUp()).toEqual(['a/1=1'])
})

test('a condition gets the hints of a query until it matches, and the log has them once', async () => {
  const node = new SimulatedNode()
  node.options.where = { cents: { gt: '100' }, piad: true }
  await node.start()
  for (const path of ['a/1', 'a/2']) await node.set(path, { cents: 450, paid: true })
  const { hints } = node.hook.status
  expect(hints!.join()).toMatch(/'cents' holds numbers, not texts.*'piad' is in none/)
  expect(node.warnings).toEqual([{ hints }])
  await node.set('a/3', { cents: '450', piad: true })
  expect(node.hook.status.hints).toBeUndefined()
})
