import { cpSync } from 'node:fs'
import { expect, expectTypeOf, test } from 'vitest'
import type { Client, ClientError } from '../../../src/client.ts'
import { tokenOf } from '../../features/files/scene.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { open } from '../yjs/editor.ts'
import { tablet } from './tablet.ts'

async function closedShop() {
  const shop = { isOpen: false }
  const write = (_path: string, data: unknown) => {
    if (!shop.isOpen) throw new Error('the shop is closed')
    return data
  }
  const permissions = [{ verbs: ['read', 'write'] }]
  const node = await runningNode({
    tokenFile: await tokenFileOf({ ada: permissions, till: permissions }),
    filters: { 'orders/*': { write }, 'texts/*/*': { write } },
  })
  const orders = async () => (await node.state.list('orders/*')).map(({ data }) => data)
  return { shop, node, orders, phone: tablet({ token: tokenOf('ada') }) }
}

async function retry({ sync }: Client): Promise<void> {
  await sync.retry()
  await sync.caughtUp()
}

test('a failed call takes effect only by retry(), and a queued write by itself', async () => {
  const { shop, node, orders, phone } = await closedShop()
  let client = await phone.visit(node)
  const error = await client.push('orders/*', 'lamp').catch((thrown: ClientError) => thrown)
  expect(error).toMatchObject({ code: 'SKERRY_FILTER_REFUSED', held: true })
  expect(error).not.toHaveProperty('kept')
  expect(client.sync.state.refused).toMatchObject([{ held: true, write: { data: 'lamp' } }])
  // A retry that is refused leaves it held.
  await retry(client)
  await (await phone.start()).push('orders/*', 'chair')
  await phone.visit(node)
  await phone.start()
  shop.isOpen = true
  client = await phone.visit(node)
  expect(await orders()).toEqual(['chair'])
  await retry(client)
  expect([await orders(), client.sync.state.refused]).toEqual([['chair', 'lamp'], []])
})

test("a failed call stays held when the device's own token takes it over", async () => {
  const { shop, node, orders, phone } = await closedShop()
  await expect((await phone.visit(node)).push('orders/*', 'lamp')).rejects.toThrow()
  shop.isOpen = true
  const client = await phone.visit(node, { device: true, token: tokenOf('till') })
  expect([await orders(), client.sync.state.refused]).toMatchObject([[], [{ held: true }]])
})

test('a refused edit of a text is retried, since later edits need it', async () => {
  const { shop, node, phone } = await closedShop()
  const { type, provider } = await open(await phone.visit(node))
  type('a')
  await expect(provider.flush()).rejects.toMatchObject({ retried: true })
  await provider.destroy().catch(String)
  await phone.start()
  shop.isOpen = true
  expect((await phone.visit(node)).sync.state.refused).toEqual([])
  expect(await node.state.keys('texts/*/*')).toHaveLength(1)
})

test('caughtUp() waits for a write that a copy of the storage has overtaken', async () => {
  const node = await runningNode()
  const phone = tablet()
  const copy = tablet()
  await (await phone.visit(node)).set('orders/1', 'lamp')
  await (await phone.start()).close()
  const filter = (path: string) => !path.endsWith('.lock')
  cpSync(phone.directory, copy.directory, { recursive: true, filter })
  await (await copy.start()).set('orders/2', 'chair')
  const overtakenAtMs = Date.now()
  await expect.poll(() => Date.now()).toBeGreaterThan(overtakenAtMs + 1)
  await (await phone.visit(node)).set('orders/3', 'desk')
  const { sync } = await copy.start(node)
  const codes = new Set<string | undefined>()
  sync.subscribe(({ lastError }) => codes.add(lastError?.code))
  await sync.caughtUp()
  expect(sync.state).toMatchObject({ pending: 0, refused: [] })
  expect(codes).toContain('SKERRY_STAMP_PASSED')
  expect(await node.state.keys('orders/*')).toHaveLength(3)
})

test('a program that takes error.kept for a promise of a retry does not compile', () => {
  expectTypeOf<ClientError>().not.toHaveProperty('kept')
})
