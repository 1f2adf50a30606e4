import { writeFile } from 'node:fs/promises'
import { expect, test, vi } from 'vitest'
import { scratchDir } from '../../cli/command.ts'
import { runningNode } from '../../server/running.ts'
import {
  awayFrom,
  loggedAt,
  REPORT,
  TASK,
  untilLater,
  withPendingConflict,
} from './conflict-scene.ts'
import { Quota } from './quota.ts'
import { KEY } from './sealed.ts'

const token = 'bob-0123456789abcdef'
const verbs = ['read', 'write', 'delete']

async function nodeWith(first: object) {
  const tokenFile = `${scratchDir()}/tokens.json`
  const permit = (permission: object) => {
    const rights = [
      { verbs, paths: ['clock', 'tasks/2'] },
      { verbs, paths: ['tasks/*'], ...permission },
    ]
    return writeFile(tokenFile, JSON.stringify({ tokens: [{ name: 'bob', token, rights }] }))
  }
  await permit(first)
  return runningNode({ tokenFile })
}

test('a replaced edit reaches the device, the dashboard and the hook, and stays until it is dismissed', async () => {
  const [onConflict, onDeviceConflict] = [vi.fn(), vi.fn().mockRejectedValue(new Error('a typo'))]
  const node = await runningNode({ onConflict, onDeviceConflict })
  const device = await withPendingConflict(node)
  expect((await device.visit(node)).sync.state.conflicts).toEqual([REPORT])
  expect(await loggedAt(node)).toEqual(['{"note":"By Ada"}'])
  expect(onDeviceConflict.mock.calls).toMatchObject([
    [
      {
        winner: { data: '{"owner":"bob","note":"By Bob"}' },
        loser: { data: '{"owner":"bob","note":"By Ada"}' },
        members: ['note'],
      },
    ],
  ])
  expect([onConflict.mock.calls, node.status().sync.conflicts]).toEqual([[], 0])
  const { sync } = await device.start(undefined, { encryption: KEY })
  for (const only of ['refused', 'overruled', 'files'] as const) await sync.dismiss('**', only)
  await sync.dismiss('tasks/2', 'conflicts')
  expect(sync.state.conflicts).toEqual([REPORT])
  await sync.dismiss(TASK, 'conflicts')
  expect(sync.state.conflicts).toEqual([])
})

test('two creations conflict only if the device had the complete list', async () => {
  const node = await runningNode()
  const devices = [await awayFrom(node), await awayFrom(node, { keep: [] })]
  const reports = []
  for (const { client, visit } of devices) {
    await node.state.set(TASK, { note: 'By Ada' })
    await untilLater(node, client)
    await client.set(TASK, { note: 'By Bob' })
    reports.push((await visit(node)).sync.state.conflicts)
  }
  expect(reports).toEqual([[REPORT], []])
})

test('a device does not conflict with the writes that it made under the id of another storage', async () => {
  const node = await runningNode()
  await node.state.set(TASK, { note: 'Draft' })
  const device = await awayFrom(node)
  await device.client.patch(TASK, { note: 'Plain' })
  await (await device.start(undefined, { encryption: KEY })).patch(TASK, { note: 'Encrypted' })
  const { sync } = await device.visit(node, { encryption: KEY })
  expect((await node.state.get(TASK))!.data).toEqual({ note: 'Encrypted' })
  expect(sync.state.conflicts).toEqual([])
})

test('a write with a condition is saved when it resolves, so that the next tab does not conflict with it', async () => {
  const node = await runningNode()
  await node.state.set(TASK, { note: 'Draft' })
  const quota = new Quota(Infinity)
  const client = await (await awayFrom(node, { storage: quota.storage })).visit(node)
  await client.patch(TASK, { note: 'Guarded' }, { ifMatch: '*' })
  expect(quota.rows.join()).toContain('Guarded')
  await client.patch(TASK, { note: 'Plain' })
  await client.sync.caughtUp()
  expect(client.sync.state.conflicts).toEqual([])
})

test('a refused write shows no checksums, survives a dismissal of conflicts, and is checked when it is retried', async () => {
  const write = vi.fn()
  const node = await runningNode({ filters: { 'tasks/*': { write } } })
  const device = await withPendingConflict(node)
  await device.client.patch(TASK, { note: 'By Bob again' })
  write.mockImplementation(() => {
    throw new Error('closed')
  })
  const { sync } = await device.visit(node)
  await sync.dismiss('**', 'conflicts')
  await expect
    .poll(() => sync.state.refused.map((each) => 'base' in each.write || 'seen' in each.write))
    .toEqual([false, false])
  write.mockReset()
  expect((await device.visit(node)).sync.state.conflicts).toEqual([REPORT])
})

test.each(['path', 'row while away', 'row while connected', 'erase'])(
  'a report leaves the device with its permission: %s',
  async (how) => {
    const node = await nodeWith(how.startsWith('row') ? { where: { owner: '{sub}' } } : {})
    const quota = new Quota(Infinity)
    const device = await withPendingConflict(node, { token, storage: quota.storage })
    await device.visit(node)
    let client = await device.visit(node)
    expect(client.sync.state.conflicts).toEqual([REPORT])
    expect(quota.rows.join()).toContain('By Ada')
    if (how === 'row while away') await client.close()
    await node.state.patch(TASK, { owner: 'eve' })
    if (how === 'erase') await client.erase()
    if (how === 'path') client = await device.visit(await nodeWith({ verbs: ['write'] }))
    if (how === 'row while away') client = await device.visit(node)
    await expect.poll(() => client.sync.state.conflicts).toEqual([])
    expect(quota.rows.join()).not.toContain('By Ada')
  },
)

test('the next user sees no report of the last', async () => {
  const node = await nodeWith({})
  let current = token
  const client = await (await withPendingConflict(node, { token: () => current })).visit(node)
  expect(client.sync.state.conflicts).toEqual([REPORT])
  current = ''
  await client.refreshUser()
  expect(client.sync.state.conflicts).toEqual([])
})

test.each(['before', 'after'])(
  'a device that fills up %s a report keeps it in memory, and its writes and entries on disk',
  async (when) => {
    const node = await runningNode()
    const quota = new Quota(Infinity)
    const device = await awayFrom(node, { storage: quota.storage })
    const note = 'By Ada'.padEnd(20_000)
    await node.state.set(TASK, { note })
    await untilLater(node, device.client)
    await device.client.set(TASK, { note: 'By Bob' })
    if (when === 'before') quota.bytes = quota.used + 10_000
    const client = await device.visit(node, { keep: [] })
    if (when === 'after') quota.bytes = quota.used
    expect((await client.set('tasks/2', ''.padEnd(1000))).outcome).toBe('written')
    await client.sync.dismiss('**', 'overruled')
    expect(client.sync.state).toMatchObject({ conflicts: [{ replaced: { note } }], noRoomFor: [] })
    expect(quota.rows.join()).not.toContain('By Ada')
    await client.sync.dismiss('**', 'conflicts')
    expect(client.sync.state.conflicts).toEqual([])
  },
)

test('a full device stores a write without its checksums', async () => {
  const node = await runningNode()
  await node.state.set(TASK, Object.fromEntries(Array.from({ length: 900 }, (_, n) => [n, 0])))
  const quota = new Quota(Infinity)
  const { client } = await awayFrom(node, { storage: quota.storage })
  await client.count('tasks/*')
  quota.bytes = 5000
  expect(await client.delete(TASK)).toBe('pending')
})

test('a part of a batch is reported beside an addition that waits for its entry', async () => {
  const node = await runningNode({ filters: { 'hours/*': { write: () => undefined } } })
  const { client, visit } = await awayFrom(node)
  await node.state.set(TASK, { note: 'By Ada' })
  await untilLater(node, client)
  await client.batch([
    { op: 'add', path: 'hours/1', data: { n: 1 } },
    { op: 'set', path: TASK, data: { note: 'By Bob' } },
  ])
  expect((await visit(node)).sync.state).toMatchObject({
    conflicts: [REPORT],
    refused: [{ write: { path: 'hours/1' } }],
  })
})

test('devices that overwrite their own entries, and merge the same finished ones, have no conflict', async () => {
  const node = await runningNode()
  await node.state.set(TASK, { text: 'finished' })
  const devices = [await awayFrom(node), await awayFrom(node)]
  for (const [n, { client, visit }] of devices.entries()) {
    await untilLater(node, client)
    for (const text of ['a', 'ab', 'abc']) await client.set(`tasks/own${n}`, { text })
    await client.batch([
      { op: 'set', path: `tasks/merged${n}`, data: { text: 'finished abc' } },
      { op: 'delete', path: TASK },
      { op: 'delete', path: `tasks/own${n}` },
    ])
    expect((await visit(node)).sync.state.conflicts).toEqual([])
  }
  expect(await node.state.keys('tasks/*')).toEqual(['tasks/merged0', 'tasks/merged1'])
})

test('under a row-level permission, the report of a delete outlasts its entry', async () => {
  const node = await nodeWith({ where: { owner: '{sub}' } })
  await node.state.set(TASK, { owner: 'bob', note: 'Draft' })
  const device = await awayFrom(node, { token })
  await node.state.patch(TASK, { note: 'By Ada' })
  await untilLater(node, device.client)
  await device.client.delete(TASK)
  const client = await device.visit(node)
  // The first removal may have come before the report.
  await node.state.set(TASK, { owner: 'bob' })
  await client.sync.caughtUp()
  await node.state.delete(TASK)
  await client.sync.caughtUp()
  await client.set('clock', 1)
  await client.sync.caughtUp()
  expect(client.sync.state.conflicts).toMatchObject([REPORT])
})
