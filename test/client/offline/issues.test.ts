import * as v from 'valibot'
import { expect, test } from 'vitest'
import { WebSocket } from 'ws'
import { z } from 'zod'
import { type ClientError, runAction } from '../../../src/client.ts'
import { tokenOf } from '../../features/files/scene.ts'
import { releasedClient } from '../../released/builds.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { connected } from '../connected.ts'
import { tablet } from './tablet.ts'

const Order = z.object({ name: z.string(), counts: z.array(z.number()) })
const wrong = { counts: [1, 'two'] }
const issues = [
  { path: ['name'], message: expect.stringContaining('expected string') as string },
  { path: ['counts', 1], message: expect.stringContaining('expected number') as string },
]
const refusal = { code: 'SKERRY_SCHEMA_VIOLATED', issues }

const order = { schema: Order, run: () => [] }
const faulty = { run: () => [{ op: 'set', path: 'orders/1', data: wrong }] as const }

async function shop() {
  const own = { where: { name: 'own' }, paths: ['orders/*'] }
  const tokenFile = await tokenFileOf({
    ada: [{ verbs: ['read', 'write'] }],
    blind: [{ verbs: ['write'] }],
    own: [
      { verbs: ['read'], ...own },
      { verbs: ['write'], paths: ['orders/*'], fields: ['counts'] },
    ],
  })
  const write = (_path: string, data: object) => ({ ...data, pin: 'secret' })
  return runningNode({
    tokenFile,
    filters: {
      'orders/*': { schema: Order },
      'cards/*': { write, schema: Order.extend({ pin: z.number() }) },
      'signed/*': { write },
    },
    actions: {
      'order/*': order,
      'signed/*': { ...order, schema: Order.extend({ pin: z.number() }) },
      'faulty/*': faulty,
    },
  })
}

const errorOf = (write: Promise<unknown>) =>
  write.catch((error: unknown) => error) as Promise<ClientError>

test('issues come over REST and the socket, for a write, a batch and a call', async () => {
  const { url } = await shop()
  const post = async (path: string, body: unknown) => {
    const headers = {
      authorization: `Bearer ${tokenOf('ada')}`,
      'content-type': 'application/json',
    }
    return (
      await fetch(`${url}/${path}`, { method: 'POST', headers, body: JSON.stringify(body) })
    ).json()
  }
  const writes = [{ op: 'set', path: 'orders/1', data: wrong }] as const
  expect(await post('orders/1', wrong)).toMatchObject(refusal)
  expect(await post('order/*', wrong)).toMatchObject(refusal)
  expect(await post('_skerry/batch', writes)).toMatchObject({ ...refusal, item: 0 })
  const client = connected(url, { token: tokenOf('ada') })
  await expect(client.push('orders/*', wrong)).rejects.toMatchObject(refusal)
  await expect(client.batch(writes)).rejects.toMatchObject(refusal)
  await expect(runAction(client, 'order/*', order, wrong as never)).rejects.toMatchObject(refusal)
})

test('a caller gets no issue of a field that it has not sent and may not read', async () => {
  const node = await shop()
  await node.state.set('orders/own', { name: 'own', counts: [] })
  await node.state.set('orders/other', { name: 'other', counts: [] })
  const as = (name: string) => connected(node.url, { token: tokenOf(name) })
  const blind = as('blind')
  expect((await errorOf(as('ada').set('cards/1', wrong))).issues).toHaveLength(3)
  await expect(blind.set('cards/1', wrong)).rejects.toMatchObject(refusal)
  await expect(blind.push('signed/*', wrong)).rejects.toMatchObject(refusal)
  const own = as('own')
  expect((await errorOf(own.patch('orders/own', wrong))).issues).toEqual([issues[1]])
  for (const [code, write] of [
    ['PATCH_INVALID', () => own.patch('orders/other', wrong)],
    ['PATCH_INVALID', () => blind.patch('orders/own', wrong)],
    ['PATCH_INVALID', () => blind.batch([{ op: 'patch', path: 'orders/own', data: wrong }])],
    ['ACTION_REFUSED', () => runAction(blind, 'faulty/*', faulty, {})],
  ] as const) {
    const error = await errorOf(write())
    expect([error.code, error.issues]).toEqual([`SKERRY_${code}`, undefined])
  }
})

test("the refusal of an action's effect quotes a value only to a caller who may read it", async () => {
  const take = { run: () => [{ op: 'add', path: 'stock/fuel', data: { left: -10 } }] as const }
  const node = await runningNode({
    tokenFile: await tokenFileOf({
      ada: [{ verbs: ['read', 'write'] }],
      blind: [{ verbs: ['write'], paths: ['take/*'] }],
    }),
    filters: { 'stock/*': { schema: v.object({ left: v.pipe(v.number(), v.minValue(0)) }) } },
    actions: { 'take/*': take },
  })
  await node.state.set('stock/fuel', { left: 3 })
  const refusalTo = (name: string) =>
    errorOf(runAction(connected(node.url, { token: tokenOf(name) }), 'take/*', take, {}))
  expect((await refusalTo('ada')).message).toMatch(/received -7$/)
  expect(await refusalTo('blind')).toMatchObject({
    code: 'SKERRY_ACTION_REFUSED',
    message: expect.stringMatching(/schema: '\/left' is not valid$/) as string,
  })
})

test('a device gives the issues of arguments that it checks itself', async () => {
  const client = await tablet().start()
  await expect(runAction(client, 'order/*', order, wrong as never)).rejects.toMatchObject(refusal)
})

test('refused offline writes keep their issues through a reload, in a storage that 0.7.0 reads', async () => {
  const node = await shop()
  const token = tokenOf('ada')
  const device = tablet({ token })
  await device.visit(node)
  let client = await device.start()
  await client.set('orders/1', wrong)
  await client.batch([{ op: 'set', path: 'orders/2', data: wrong }])
  await runAction(client, 'order/*', { run: order.run }, wrong)
  client = await device.visit(node)
  await expect(client.set('orders/3', wrong)).rejects.toMatchObject({ ...refusal, held: true })
  client = await device.start()
  const errors = () => client.sync.state.refused.map(({ error }) => error)
  await expect.poll(errors).toMatchObject(Array(4).fill(refusal))
  await client.close()

  const released = await releasedClient('c1dcbf44')
  const old = released.connect(node.url, {
    WebSocket,
    token,
    offline: 'app',
    directory: device.directory,
  })
  await old.sync.caughtUp()
  await expect(old.set('orders/4', wrong)).rejects.toMatchObject({ code: refusal.code })
  expect(old.sync.state.refused.map(({ error }) => error.code)).toEqual(Array(5).fill(refusal.code))
  await old.close()
})
