import { once } from 'node:events'
import { expect, test } from 'vitest'
import type { ServerOptions } from '../../src/index.ts'
import { Cutter } from '../browser/cutter.ts'
import { runningNode } from '../server/running.ts'
import { Caller, tokenFileOf } from './caller.ts'
import { waysThatTell } from './reading.ts'

// No way to read serves a replaced value, or says who added what, unless the operator asked for a history.

const PAST = /WITHDRAWN|voter/
const PATH = 'wages/ada'

const CALLERS = {
  operator: [{ verbs: ['read', 'admin'] }],
  watcher: [{ verbs: ['read', 'write', 'monitor'] }],
  voter: [{ verbs: ['write'] }],
}

/**
 * A node with texts that were corrected, deleted and overruled, a replaced picture, and a vote. It keeps a version of
 * each for its own needs, since it pulls their key.
 */
async function website(options: ServerOptions = {}) {
  const tokenFile = await tokenFileOf(CALLERS)
  const office = await runningNode({ id: 'office' })
  const node = await runningNode({
    tokenFile,
    leader: office.url,
    keys: ['votes/*', { path: 'wages/*', direction: 'pull' }],
    ...options,
  })
  const file = await office.putFile(new Blob(['WITHDRAWN']))
  const arrived = (path: string, data: unknown) =>
    expect.poll(async () => (await node.state.get(path))?.data).toEqual(data)
  const data = { note: 'WITHDRAWN', WITHDRAWN: 1, file }
  await office.state.set('wages/gone', data)
  const { version } = await office.state.set(PATH, data)
  await arrived(PATH, data)
  const picture = `/_skerry/files/${PATH}?file=${file.$file}`
  await expect.poll(() => new Caller(node, 'operator').ask('GET', picture)).toBe('WITHDRAWN')
  await office.state.delete('wages/gone')
  await office.state.patch(PATH, { note: 'right', WITHDRAWN: null, file: null })
  await arrived(PATH, { note: 'right' })
  await node.state.set('votes/1', { yes: 0 })
  await new Caller(node, 'voter').ask('PATCH', '/votes/1', '{"yes":1}', 'application/add+json')
  const more = [picture, '/_skerry/history/wages/gone', '/_skerry/history/votes/1']
  return { node, version, more, ways: (name: string) => waysThatTell(node, name, PAST, more) }
}

test('without a history, only an admin sees the past, and nobody else restores it', async () => {
  const { node, version, more, ways } = await website()
  expect(await ways('watcher')).toEqual([])
  expect(await ways('operator')).toEqual(expect.arrayContaining([...more, '/?api=deleted']))
  const asked = `{"restore":"${version}"}`
  expect(
    await new Caller(node, 'watcher').ask('POST', `/_skerry/history/${PATH}?dryRun`, asked),
  ).toContain('SKERRY_VERSION_UNKNOWN')
})

test('a history shows the past to readers, until it is cleared', async () => {
  const { node, more, ways } = await website({ history: { '*/*': 5 } })
  expect(await ways('watcher')).toEqual(expect.arrayContaining(more))
  await node.state.clearHistory('*/*')
  expect(await ways('watcher')).toEqual([])
  await node.state.add('votes/1', { yes: 1 })
  const history = await new Caller(node, 'operator').ask('GET', '/_skerry/history/votes/1')
  expect(history).not.toMatch(PAST)
  expect(JSON.parse(history)).toMatchObject({ additions: [{ name: 'yes', amount: 1 }] })
})

test('a value that lost a conflict is for an admin only', async () => {
  const office = await runningNode()
  const line = await Cutter.open(Number(new URL(office.url).port))
  const node = await runningNode({ tokenFile: await tokenFileOf(CALLERS), leader: line.host })
  await office.state.set(PATH, 'first')
  await expect.poll(() => node.state.get(PATH)).not.toBeNull()
  line.stall()
  const { updated } = await node.state.set(PATH, { note: 'WITHDRAWN' })
  // Within one millisecond, either write may win.
  await expect.poll(() => office.store.time()).toBeGreaterThan(updated)
  await office.state.set(PATH, { note: 'right' })
  line.mend()
  await expect.poll(() => new Caller(node, 'operator').ask('GET', '/?api=conflicts')).toMatch(PAST)
  expect(await waysThatTell(node, 'watcher', PAST)).toEqual([])
})

test('a watch replays nothing from a version that is made up of what a visitor knows', async () => {
  const node = await runningNode()
  await node.state.set('wages/long', 'x'.repeat(2000))
  const versionOf = (frame: unknown) => /"version":"(\w+)"/.exec(String(frame))![1]!
  const caller = new Caller(node, 'visitor')
  const { socket, first } = await caller.open('/wages/*')
  let latest = ''
  for (const note of ['WITHDRAWN', 'right']) {
    const [[frame]] = await Promise.all([
      once(socket, 'message') as Promise<unknown[]>,
      node.state.set(PATH, { note }),
    ])
    latest = versionOf(frame)
  }
  const resumed = async (version: string) => (await caller.open(`/wages/*?v=${version}`)).first
  expect(await resumed(versionOf(first))).toMatch(PAST)
  expect(await resumed(versionOf(first).slice(0, 16) + latest.slice(16))).not.toMatch(PAST)
})
