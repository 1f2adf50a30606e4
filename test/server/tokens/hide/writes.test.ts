import { expect, test } from 'vitest'
import type { Server, ServerOptions } from '../../../../src/index.ts'
import { bearer, tokenOf } from '../../../features/users/fleet.ts'
import { Caller, tokenFileOf } from '../../../rules/caller.ts'
import { PATH, WAYS } from '../../../rules/writing.ts'
import { runningNode } from '../../running.ts'
import { firm, HIDDEN, PARTS, PUMP, readStored, ROLES, SHOWN } from './firm.ts'

const ARCHIVED = 'firms/x/archive/pump'

const EDIT = { kind: 'patch', data: { cents: 900 } }

const moveTo = (path: string, data: object = SHOWN) =>
  [
    { op: 'delete', path: PUMP },
    { op: 'set', path, data },
  ] as const

/** Delivers a write that a user's device has made at an earlier time. */
function deliver(
  node: Server,
  name: string,
  stamp: bigint,
  { kind, data }: { kind: string; data: object },
) {
  const write = `{"kind":"${kind}","path":"${PUMP}","stamp":${stamp},"data":${JSON.stringify(data)}}`
  return new Caller(node, name).tell('deliver', '', `[${write}]`)
}

test('no way to write changes a hidden field, whether it names the field or omits it', async () => {
  const hiding = { verbs: ['read'], hide: ['cents'] }
  const tokenFile = await tokenFileOf({ ada: [hiding, { verbs: ['write', 'history'] }] })
  const node = await runningNode({ tokenFile, history: { '**': 5 } })
  const caller = new Caller(node, 'ada')
  const { socket } = await caller.open('/_skerry/live?protocol=2')
  socket.setMaxListeners(0)
  for (const [name, way] of Object.entries(WAYS).filter(([name]) => !/delete/.test(name))) {
    for (const cents of [1, 2]) await node.state.set(PATH, { count: 0, cents })
    const answer = await way({ node, caller, socket, data: '{"cents":2}' })
    expect(answer, name).toContain(/history/.test(name) ? 'SKERRY_FORBIDDEN' : HIDDEN.code)
    await way({ node, caller, socket, data: '{"count":7}' })
    expect(await readStored(node, PATH), name).toMatchObject({ cents: 2 })
  }
})

test('the role cannot replace an entry as a pivot peer would', async () => {
  const { node } = await firm({ keys: [PARTS] })
  const body = `{"created":${node.store.nextStamp()},"updated":0,"data":{}}`
  const answer = await new Caller(node, 'ada').ask('POST', `/_pivot/pivot/${PUMP}`, body)
  expect(answer).toContain(HIDDEN.code)
  expect(await readStored(node)).toEqual({ ...SHOWN, cents: 700 })
})

test('an entry with hidden fields stays an object, also while it is out of sight', async () => {
  const rights = [
    { verbs: ['read'], paths: [PARTS], where: { stock: 1 }, hide: ['cents'] },
    { verbs: ['write'], paths: [PARTS] },
  ] as const
  const { node, ada } = await firm({}, { tokens: [{ name: 'ada', token: tokenOf('ada'), rights }] })
  await expect(ada.set(PUMP, 7)).rejects.toMatchObject(HIDDEN)
  await ada.patch(PUMP, { stock: 0 })
  await expect(ada.patch(PUMP, { cents: 1 })).rejects.toMatchObject(HIDDEN)
  await ada.set(PUMP, SHOWN)
  expect(await readStored(node)).toEqual({ ...SHOWN, cents: 700 })
  await ada.set('firms/x/parts/count', 7)
})

test("the office's set keeps an omitted hidden field; its patch, an action and the node remove it", async () => {
  const run = () => [{ op: 'set' as const, path: PUMP, data: SHOWN }]
  const { node, ada, olga } = await firm({ actions: { 'firms/*/reset/*': { run } } })
  await olga.set(PUMP, { name: 'Pump' })
  expect(await readStored(node)).toEqual({ name: 'Pump', cents: 700 })
  for (const remove of [
    () => olga.patch(PUMP, { cents: null }),
    () => ada.push('firms/x/reset/*', {}),
    () => node.state.set(PUMP, SHOWN),
  ]) {
    await olga.set(PUMP, { ...SHOWN, cents: 800 })
    await remove()
    expect(await readStored(node)).toEqual(SHOWN)
  }
})

test.each<[string, ServerOptions['filters']]>([
  ['no filter', {}],
  ['a write filter', { [PARTS]: { write: (_path, data: object) => data } }],
])(
  'a late set under %s keeps newer hidden values, and blocks no edit of them',
  async (_, filters) => {
    const { node, olga } = await firm({ filters })
    const setAt = node.store.nextStamp()
    const editedAt = node.store.nextStamp()
    await olga.add(PUMP, { cents: 5 })
    await olga.patch(PUMP, { offer: 'new' })
    expect(await deliver(node, 'ada', setAt, { kind: 'set', data: { name: 'Old' } })).toContain(
      '"written"',
    )
    expect(await readStored(node)).toEqual({ name: 'Old', cents: 705, offer: 'new' })
    await deliver(node, 'olga', editedAt, EDIT)
    expect(await readStored(node)).toMatchObject({ cents: 905 })
  },
)

test('the two ways in which the role loses a hidden value: a set overrules an unsent edit, and a delete', async () => {
  const { node, ada } = await firm()
  const editedAt = node.store.nextStamp()
  await ada.set(PUMP, SHOWN)
  expect(await deliver(node, 'olga', editedAt, EDIT)).toContain('"overruled"')
  await ada.delete(PUMP)
  await ada.set(PUMP, SHOWN)
  expect(await readStored(node)).toEqual(SHOWN)
})

test('a kept value passes filters that encode it only once', async () => {
  const times = (factor: number, data: { cents: number }) => ({
    ...data,
    cents: data.cents * factor,
  })
  const { node, ada } = await firm({
    filters: {
      [PARTS]: {
        write: (_path, data) => times(2, data as never),
        read: (_path, { data }) => ({ data: times(0.5, data as never) }),
      },
    },
  })
  await ada.set(PUMP, SHOWN)
  expect(await readStored(node)).toEqual({ ...SHOWN, cents: 1400 })
})

test("a schema's error quotes no hidden value", async () => {
  const schema = {
    '~standard': {
      version: 1,
      vendor: 'test',
      validate: (value: { stock: number; cents: number }) =>
        value.stock > 1
          ? { issues: [{ path: ['cents'], message: `is ${value.cents}` }] }
          : { value },
    },
  }
  const { ada, olga } = await firm({ filters: { [PARTS]: { schema } } })
  await expect(olga.patch(PUMP, { stock: 2 })).rejects.toThrow('is 700')
  const error = await ada
    .patch(PUMP, { stock: 2 })
    .catch(({ refusal }: { refusal: object }) => refusal)
  expect(error).toMatchObject({ code: 'SKERRY_SCHEMA_VIOLATED' })
  expect(JSON.stringify(error)).not.toContain('700')
})

test('a move takes hidden fields and their files along, but never to a path that shows them', async () => {
  const { node, ada, olga } = await firm()
  const offer = await node.putFile(new Blob(['700 cents']))
  await node.state.patch(PUMP, { offer })
  const download = (name: string, path: string) =>
    fetch(`${node.url}/_skerry/files/${path}?file=${offer.$file}`, {
      headers: bearer(tokenOf(name)),
    })
  await expect.poll(async () => (await download('olga', PUMP)).status).toBe(200)
  for (const path of ['firms/x/notes/pump', 'firms/x/unreadable/pump'])
    await expect(ada.batch(moveTo(path))).rejects.toMatchObject(HIDDEN)
  await ada.batch([{ op: 'delete', path: PARTS }, moveTo(ARCHIVED)[1]])
  expect((await olga.get(ARCHIVED))!.data).toEqual({ ...SHOWN, cents: 700, offer })
  expect(await (await download('olga', ARCHIVED)).text()).toBe('700 cents')
  expect((await download('ada', ARCHIVED)).status).toBe(404)
})

test('deleting an entry gives no access to its hidden file', async () => {
  const { node, ada } = await firm()
  const offer = await node.putFile(new Blob(['700 cents']))
  await node.state.patch(PUMP, { offer })
  const download = (name: string, path: string) =>
    fetch(`${node.url}/_skerry/files/${path}?waitMs=200`, { headers: bearer(tokenOf(name)) })
  await expect.poll(async () => (await download('olga', PUMP)).status).toBe(200)
  await ada.delete(PUMP)
  await ada.set('firms/x/notes/copy', { offer })
  expect((await download('ada', 'firms/x/notes/copy')).ok).toBe(false)
})

test('a patch of a missing entry says so, also if the permission to write hides a field', async () => {
  const tech = [{ verbs: ['read', 'write'] as const, paths: ['firms/{team}/**'], hide: ['cents'] }]
  const { ada } = await firm({}, { roles: { ...ROLES, tech } })
  const patching = ada.patch('firms/x/parts/gone', { stock: 1 })
  await expect(patching).rejects.toMatchObject({ code: 'SKERRY_NOT_FOUND' })
})
