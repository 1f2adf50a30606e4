import { readdirSync, readFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { Cutter } from '../../browser/cutter.ts'
import { scratchDir } from '../../cli/command.ts'
import { runningNode } from '../../server/running.ts'
import { connected, untilOnline } from '../connected.ts'
import { tablet } from './tablet.ts'

const tokenOf = (name: string) => `${name}-0123456789abcdef`

/** A token that the client takes for a user's. */
const jwtOf = (sub: string) =>
  `head.${Buffer.from(JSON.stringify({ sub })).toString('base64url')}.signature`

const SELLING = [{ verbs: ['read', 'write'], paths: ['sales/*'] }]

async function nodeWith(tokens: object[]) {
  const tokenFile = `${scratchDir()}/tokens.json`
  await writeFile(tokenFile, JSON.stringify({ tokens }))
  return runningNode({ tokenFile })
}

test('a client that signs in as a device delivers the unsent writes of earlier users, with its own permissions', async () => {
  const directory = scratchDir()
  const tokenFile = `${directory}/tokens.json`
  const tokens = [
    { name: 'ada', token: tokenOf('ada'), rights: [{ verbs: ['read'], paths: ['prices/*'] }] },
    {
      name: 'till',
      token: tokenOf('till'),
      rights: [{ verbs: ['read', 'write'], paths: ['sales/*'] }],
    },
  ]
  await writeFile(tokenFile, JSON.stringify({ tokens }))
  const server = await runningNode({ tokenFile })
  const cutter = await Cutter.open(Number(new URL(server.url).port))
  const { host } = cutter
  cutter.cut()
  const ada = connected(host, { offline: true, directory, token: tokenOf('ada') })
  await ada.push('sales/*', { by: 'Ada', total: 12 })
  cutter.mend()
  await expect.poll(() => ada.sync.state.refused).toMatchObject([{ error: { status: 403 } }])
  await expect(ada.erase()).rejects.toMatchObject({ code: 'SKERRY_WRITES_UNSENT' })
  expect(await ada.close()).toBe(1)

  const till = connected(host, { offline: true, directory, device: true, token: tokenOf('till') })
  await untilOnline(till)
  await till.push('sales/*', { by: 'Bob', total: 7 })
  const totals = async () =>
    (await server.state.list<{ total: number }>('sales/*')).map(({ data }) => data.total)
  await expect.poll(totals).toEqual([7, 12])
  expect(till.sync.state).toMatchObject({ refused: [], principal: 'till' })
  const again = connected(host, { offline: true, directory, token: tokenOf('ada') })
  await expect.poll(() => again.sync.state).toMatchObject({ ready: true, pending: 0, refused: [] })
})

test('the refused write of a cashier waits for retry() when a supervisor signs in, and her sale goes out', async () => {
  const node = await nodeWith([
    { name: 'ada', token: jwtOf('ada'), rights: SELLING },
    { name: 'sue', token: jwtOf('sue'), rights: [{ verbs: ['read', 'write'] }] },
  ])
  const till = tablet({ device: true })
  const [ada, sue] = [{ token: jwtOf('ada') }, { token: jwtOf('sue') }]
  await (await till.start(undefined, ada)).set('prices/lamp', 1)
  await till.visit(node, ada)
  await (await till.start(undefined, ada)).set('sales/1', 1)
  await till.visit(node, sue)
  // Each connection retries the user's own refused writes.
  const again = await till.visit(node, sue)
  expect([await node.state.keys('sales/*'), await node.state.keys('prices/*')]).toEqual([
    ['sales/1'],
    [],
  ])
  expect(again.sync.state.refused).toMatchObject([
    { held: true, write: { path: 'prices/lamp', author: 'ada' } },
  ])
  await again.sync.retry()
  await again.sync.caughtUp()
  expect(await node.state.keys('prices/*')).toEqual(['prices/lamp'])
})

test('a write made offline under a new token stays listed if the node refuses it', async () => {
  const [old, fresh] = [tokenOf('old'), tokenOf('fresh')]
  const nodeFor = (token: string) => nodeWith([{ name: 'ada', token, rights: SELLING }])
  const phone = tablet()
  await phone.visit(await nodeFor(old), { token: old })
  await (await phone.start(undefined, { token: fresh })).set('prices/lamp', 1)
  const node = await nodeFor(fresh)
  // The first visit empties the storage of the unknown token, and the second opens her own.
  await (await phone.visit(node, { token: fresh })).set('sales/1', 1)
  const back = await phone.visit(node, { token: fresh })
  await back.sync.caughtUp()
  await expect
    .poll(() => back.sync.state.refused)
    .toMatchObject([{ write: { path: 'prices/lamp' } }])
})

describe.each(['write', 'file'])('erase({ unsent: true }) with the %s of another user', (kind) => {
  /** Has the holder of `token` take over what Ada has left, without being able to deliver it. */
  async function takenOverBy(token: string) {
    const permissions = kind === 'file' ? SELLING : [{ verbs: ['read'] }]
    // Writes go over the socket, so this holds back only the file.
    const http = vi.spyOn(globalThis, 'fetch').mockRejectedValue(new Error('no network'))
    onTestFinished(() => http.mockRestore())
    const ada = { token: jwtOf('ada') }
    const node = await nodeWith([
      { name: 'ada', ...ada, rights: permissions },
      { name: 'next', token, rights: permissions },
    ])
    const till = tablet({ device: true })
    await till.visit(node, ada)
    const offline = await till.start(undefined, ada)
    await offline.set('sales/1', kind === 'file' ? await offline.files.put(new Blob(['dent'])) : 1)
    const next = await till.visit(node, { token })
    const unsent = async () => {
      const { sync } = await till.start(undefined, { token })
      await expect.poll(() => sync.state.ready).toBe(true)
      return sync.state.pending + sync.state.refused.length + sync.state.files.unsent
    }
    return { next, unsent }
  }

  test('keeps it and fails, for a user', async () => {
    const { next, unsent } = await takenOverBy(jwtOf('next'))
    await expect(next.erase({ unsent: true })).rejects.toMatchObject({
      code: 'SKERRY_ERASE_INCOMPLETE',
    })
    expect(await unsent()).toBe(1)
  })

  test("erases it under the device's own token", async () => {
    const { next, unsent } = await takenOverBy(tokenOf('next'))
    await next.erase({ unsent: true })
    expect(await unsent()).toBe(0)
  })
})

test('the work of a user who signed in but never connected stays theirs after a takeover', async () => {
  const next = { token: jwtOf('next') }
  const node = await nodeWith([{ name: 'next', ...next, rights: [{ verbs: ['read'] }] }])
  const till = tablet({ device: true })
  await (await till.start(undefined, { token: jwtOf('zoë') })).set('sales/1', 1)
  const client = await till.visit(node, next)
  const { refused } = client.sync.state
  await expect(client.erase({ unsent: true })).rejects.toMatchObject({
    code: 'SKERRY_ERASE_INCOMPLETE',
  })
  expect(refused).toMatchObject([{ write: { author: 'zoë' } }])
})

test("erase({ unsent: true }) erases the caller's data, and another user's write still arrives with its photo", async () => {
  const [ada, bob] = [{ token: jwtOf('ada') }, { token: jwtOf('bob') }]
  const node = await nodeWith([
    { name: 'ada', ...ada, rights: SELLING },
    { name: 'bob', ...bob, rights: [{ verbs: ['read'] }] },
  ])
  await node.state.set('notes/bob', 'SECRET')
  const till = tablet({ device: true })
  const { directory } = till
  const first = await till.start(undefined, ada)
  const photo = await first.files.put(new Blob(['dent']))
  await first.set('sales/1', { photo })
  await (await till.visit(node, bob)).get('notes/bob')
  const second = await till.start(undefined, bob)
  await second.set('sales/2', {
    note: 'SECRET',
    file: await second.files.put(new Blob(['SECRET'])),
  })
  const otherTab = connected('127.0.0.1:1', { offline: 'app', directory, device: true, ...bob })
  await otherTab.get('notes/bob')

  await expect(second.erase({ unsent: true })).rejects.toMatchObject({
    code: 'SKERRY_ERASE_INCOMPLETE',
  })
  await expect.poll(() => otherTab.sync.state.lastError?.code).toBe('SKERRY_CLIENT_ERASED')
  for (const name of readdirSync(directory).filter((each) => each.endsWith('.log')))
    expect(readFileSync(`${directory}/${name}`, 'utf8')).not.toMatch(
      new RegExp(`SECRET|${btoa('SECRET')}`),
    )

  await till.visit(node, ada)
  expect(await node.state.keys('sales/*')).toEqual(['sales/1'])
  const headers = { authorization: `Bearer ${ada.token}` }
  const download = async () =>
    (await fetch(`${node.url}/_skerry/files/sales/1?file=${photo.$file}`, { headers })).text()
  await expect.poll(download).toBe('dent')
})

test('deletes wait for their author if the next user may not see the entries', async () => {
  const permissions = [
    { verbs: ['read', 'write', 'delete'], paths: ['visits/*'], where: { carer: '{sub}' } },
  ]
  const [ada, bob] = [{ token: jwtOf('ada') }, { token: jwtOf('bob') }]
  const node = await nodeWith([
    { name: 'ada', ...ada, rights: permissions },
    { name: 'bob', ...bob, rights: permissions },
  ])
  for (const id of [1, 2]) await node.state.set(`visits/${id}`, { carer: 'ada' })
  const shared = tablet({ device: true })
  await shared.visit(node, ada)
  const away = await shared.start(undefined, ada)
  await away.delete('visits/1')
  await away.batch([
    { op: 'delete', path: 'visits/2' },
    { op: 'delete', path: 'visits/missing' },
  ])
  expect((await shared.visit(node, bob)).sync.state).toMatchObject({
    refused: [{ write: { author: 'ada' } }, { write: { author: 'ada' } }],
    overruled: [],
  })
  expect((await shared.visit(node, ada)).sync.state.refused).toEqual([])
  expect(await node.state.keys('visits/*')).toEqual([])
})
