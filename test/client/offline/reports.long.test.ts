import { writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import type { Server, ServerOptions } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { runningNode } from '../../server/running.ts'
import { connected } from '../connected.ts'
import { tablet } from './tablet.ts'

const jwtOf = (sub: string) =>
  `head.${Buffer.from(JSON.stringify({ sub })).toString('base64url')}.signature`
const [ada, bob] = [{ token: jwtOf('ada') }, { token: jwtOf('bob') }]
const admin = { token: 'admin-0123456789abcdef' }

async function office(options: ServerOptions = {}) {
  const tokenFile = `${scratchDir()}/tokens.json`
  const permissions = [{ verbs: ['read', 'write'], paths: ['visits/*'], where: { carer: '{sub}' } }]
  const tokens = [
    { name: 'ada', ...ada, rights: permissions },
    { name: 'bob', ...bob, rights: permissions },
    { name: 'admin', ...admin, rights: [{ verbs: ['admin', 'read', 'write'] }] },
  ]
  await writeFile(tokenFile, JSON.stringify({ tokens }), { mode: 0o600 })
  return runningNode({ tokenFile, ...options })
}

const reportsAt = (node: Server) => () =>
  node.status().refusedWrites.named.map(({ client, count }) => `${client} ${count}`)

const skerry = ({ url }: Server, ...args: string[]) =>
  run([...args, '--url', url], { SKERRY_TOKEN: admin.token })

/** Makes a shared device, on which Ada has a write that the node has refused. */
async function withRefusal(node: Server) {
  const device = tablet({ device: true })
  await (await device.start(undefined, ada)).set('prices/tea', 1)
  const client = await device.visit(node, ada)
  await expect.poll(reportsAt(node)).toEqual(['ada 1'])
  return { device, client }
}

test('a report counts once for two tabs, outlasts a restart, and ends when the device withdraws it', async () => {
  const onDisk = { memory: false, data: scratchDir() }
  const node = await office(onDisk)
  const { device } = await withRefusal(node)
  const tab = connected(node.url, { offline: 'app', directory: device.directory, ...ada })
  await tab.sync.caughtUp()
  await tab.get('visits/1')
  expect(reportsAt(node)()).toEqual(['ada 1'])
  await tab.close()
  await (await device.start(undefined, ada)).sync.dismiss('**', 'refused')
  await node.close()

  const restarted = await office(onDisk)
  expect((await skerry(restarted, 'status')).stdout).toContain('1 write of ada is refused')
  await (await device.visit(restarted, ada)).sync.dismiss('**', 'refused')
  await expect.poll(reportsAt(restarted)).toEqual([])
})

test('an operator dismisses a report, until its device connects again', async () => {
  const node = await office()
  const { device, client } = await withRefusal(node)
  await client.close()
  const [, id] = /^(\w+) +ada +1 +prices\/tea +SKERRY_FORBIDDEN$/m.exec(
    (await skerry(node, 'refused')).stdout,
  )!
  expect((await skerry(node, 'refused', '--dismiss-user', 'bob')).stderr).toContain(
    'no such report',
  )
  expect((await skerry(node, 'refused', '--dismiss', id!)).stdout).toContain('Dismissed 1 report')
  expect((await skerry(node, 'refused')).stdout).toContain('No device')
  await device.visit(node, ada)
  await expect.poll(reportsAt(node)).toEqual(['ada 1'])
  await skerry(node, 'refused', '--dismiss-user', 'ada')
  expect(reportsAt(node)()).toEqual([])
})

test('a report follows its write through takeovers and an incomplete erase', async () => {
  const node = await office()
  const { device } = await withRefusal(node)
  const alone = await device.visit(node, { ...bob, device: false })
  await expect(alone.set('prices/lamp', 1)).rejects.toMatchObject({ status: 403 })
  await expect.poll(reportsAt(node)).toEqual(['ada 1', 'bob 1'])
  const next = await device.visit(node, bob)
  await expect.poll(reportsAt(node)).toEqual(['bob 2'])
  await expect(next.erase({ unsent: true })).rejects.toMatchObject({
    code: 'SKERRY_ERASE_INCOMPLETE',
  })
  await expect.poll(reportsAt(node)).toEqual(['bob 1'])
  await device.visit(node, admin)
  await expect.poll(reportsAt(node)).toEqual([])
  expect(await node.state.keys('prices/*')).toEqual(['prices/tea'])
})

test('erasing the refused writes withdraws their report', async () => {
  const node = await office()
  await (await withRefusal(node)).client.erase({ unsent: true })
  await expect.poll(reportsAt(node)).toEqual([])
})

test('only the status says that the entry of a refused patch was deleted', async () => {
  const node = await office()
  for (const id of [1, 2]) await node.state.set(`visits/${id}`, { carer: 'ada' })
  await node.state.delete('visits/2')
  const client = await tablet(ada).visit(node)
  const patches = [1, 2].map((id) => ({
    op: 'patch' as const,
    path: `visits/${id}`,
    data: { done: true },
  }))
  await expect(client.batch(patches)).rejects.toMatchObject({ code: 'SKERRY_FORBIDDEN' })
  await expect.poll(() => node.status().refusedWrites.named).toMatchObject([{ why: 'deleted' }])
  const said = (await skerry(node, 'status')).stdout.replace(/\s+/g, ' ')
  expect(said).toContain('a patch of a deleted entry at visits/2')
  expect(said).not.toMatch(/permission|FORBIDDEN/)
})

test('a restore brings a report back, until its device connects again', async () => {
  const node = await office({ memory: false, data: scratchDir() })
  const { device, client } = await withRefusal(node)
  await expect.poll(() => node.store.notes('refused/')).toHaveLength(1)
  const [backup, data] = [`${scratchDir()}/backup`, scratchDir()]
  expect(await skerry(node, 'backup', backup)).toMatchObject({ code: 0 })
  await client.sync.dismiss('**', 'refused')
  await node.close()
  expect(await run(['restore', backup, '--data', data])).toMatchObject({ code: 0 })
  const restored = await office({ memory: false, data })
  expect(reportsAt(restored)()).toEqual(['ada 1'])
  await device.visit(restored, ada)
  await expect.poll(reportsAt(restored)).toEqual([])
})

test('the report of a refused batch names the path that lacks a permission', async () => {
  const node = await office()
  const client = await tablet().visit(node, ada)
  const batch = client.batch([
    { op: 'set', path: 'visits/1', data: { carer: 'ada' } },
    { op: 'set', path: 'prices/tea', data: 1 },
  ])
  await expect(batch).rejects.toMatchObject({ code: 'SKERRY_FORBIDDEN' })
  await expect.poll(() => node.status().refusedWrites.named).toMatchObject([{ path: 'prices/tea' }])
})
