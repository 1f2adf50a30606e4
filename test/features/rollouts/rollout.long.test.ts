import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { applySetting } from '../../../src/client.ts'
import { rolloutWords } from '../../../src/features/rollouts/format.ts'
import { APP_PATH } from '../../../src/core/rollout.ts'
import type { Server, ServerOptions } from '../../../src/index.ts'
import { run, scratchDir } from '../../cli/command.ts'
import { connected } from '../../client/connected.ts'
import { Gate } from '../pivot/interop/gate.ts'
import { becomes } from '../../server/shown.ts'
import { failure, runningNode } from '../../server/running.ts'

const PATH = 'settings/till'

const post = ({ url }: Server, route: string, body = '') =>
  fetch(`${url}/_skerry/${route}`, { method: 'POST', body })

async function officeWith(options: ServerOptions = {}): Promise<Server> {
  const office = await runningNode({ id: 'office', ...options })
  await office.state.set(PATH, { version: 1 })
  return office
}

async function shopOf(leader: string, id: string, options: ServerOptions = {}): Promise<Server> {
  const shop = await runningNode({ id, leader, ...options })
  await becomes(async () => (await shop.store.read(PATH)) !== undefined)
  return shop
}

/** Waits until the office shows these nodes, each as `id state version`. */
function shows(office: Server, ...nodes: string[]): Promise<void> {
  const shown = async () =>
    (await office.rollout(PATH)).nodes.map(
      ({ node, state, version = '-' }) => `${node} ${state} ${version}`,
    )
  return becomes(shown, nodes)
}

/** Runs a program that refuses one version; returns the versions that it has applied. */
function program(shop: Server, refused?: number): number[] {
  const applied: number[] = []
  const apply = ({ version }: { version: number }): void => {
    if (version === refused) throw new Error('no paper')
    applied.push(version)
  }
  // The last report may be cut off by the end of the test.
  onTestFinished(applySetting(connected(shop.url), PATH, apply, () => undefined))
  return applied
}

test('received, applied, in use and refused are distinguished, whichever way a program reports', async () => {
  const office = await officeWith()
  const shop = await shopOf(office.url, 'a')
  await shows(office, 'a received -')
  await connected(shop.url).applied(PATH)
  await shows(office, 'a applied 1')
  const { created } = (await shop.store.read(PATH))!
  await post(shop, `applied/${PATH}`, `{"version":${created},"inUse":true}`)
  await shows(office, 'a in use 1')
  await office.state.set(PATH, { version: 2 })
  await shows(office, 'a received 1')
  await shop.applied(PATH, { version: 2, error: 'no\npaper' })
  await shows(office, 'a refused 1')
  expect(rolloutWords(await office.rollout(PATH), 0)).toBe(
    'settings/till, version 2: applied by 0 of 1 node; missing a (refused: no paper)',
  )
  expect(await office.metrics.metrics()).toContain('{path="settings/till",state="refused"} 1')
  await shop.applied(PATH, { version: 1 })
  await shows(office, 'a received 1')
})

test('the commands report a version by its name, and --check fails until the reported version is the current one', async () => {
  const { url } = await officeWith()
  for (const [version, code] of [
    ['0', 1],
    ['1', 0],
  ] as const) {
    await run(['applied', PATH, '--version', version, '--url', url])
    expect(await run(['rollout', PATH, '--check', '--url', url])).toMatchObject({ code })
  }
})

test('a report counts for its own node only, and not after that has lost its data', async () => {
  const office = await officeWith()
  const shop = await shopOf(office.url, 'a')
  const till = await shopOf(shop.url, 'till')
  await till.applied(PATH)
  await shows(shop, 'till applied 1')
  await shows(office, 'a received -')
  await till.close()
  await shopOf(shop.url, 'till')
  await shows(shop, 'till received -')
})

test('a refusal rolls a trial back, also on the nodes that had applied it', async () => {
  const office = await officeWith()
  const [a, b, c] = await Promise.all(['a', 'b', 'c'].map((id) => shopOf(office.url, id)))
  const applied = [program(a!), program(c!)]
  await shows(office, 'a applied 1', 'b received -', 'c applied 1')
  await post(office, `rollout/${PATH}?on=a,b`, '{"version":2}')
  await becomes(() => applied, [[1, 2], [1]])
  program(b!, 2)
  await becomes(() => applied, [[1, 2, 1], [1]])
  await becomes(async () => (await office.rollout(PATH)).trial?.reason, 'b refused it: no paper')
  expect(await office.state.list('settings/*')).toMatchObject([{ data: { version: 1 } }])
})

test('receipts and a trial outlive a restart of the leader, and the trial then goes to all', async () => {
  const onDisk = { id: 'office', memory: false, data: scratchDir() }
  let office = await officeWith(onDisk)
  const gate = await Gate.open(() => Number(new URL(office.url).port))
  const [a, b] = await Promise.all(['a', 'b'].map((id) => shopOf(`http://${gate.address}`, id)))
  const applied = [program(a!), program(b!)]
  await shows(office, 'a applied 1', 'b applied 1')
  await gate.cut()
  await post(office, `rollout/${PATH}?on=a`, '{"version":2}')
  await office.close()
  office = await runningNode(onDisk)
  await shows(office, 'a applied 1', 'b applied 1')
  await gate.heal()
  await shows(office, 'a applied 2', 'b applied 2')
  expect(applied).toEqual([
    [1, 2, 2],
    [1, 2],
  ])
})

test.each([
  [
    'it was cancelled',
    ({ url }: Server) => fetch(`${url}/_skerry/rollout/${PATH}`, { method: 'DELETE' }),
  ],
  ['the setting was changed meanwhile', ({ state }: Server) => state.set(PATH, { version: 1 })],
])('a trial changes nothing if %s', async (reason, act) => {
  const office = await officeWith()
  const shop = await shopOf(office.url, 'a')
  await post(office, `rollout/${PATH}?on=a`, '{"version":2}')
  await act(office)
  program(shop)
  await becomes(async () => (await office.rollout(PATH)).trial?.reason, reason)
  await shows(office, 'a applied 1')
})

test('the leader shows which nodes serve its version of the app', async () => {
  const serving = (text: string) => {
    const app = scratchDir()
    writeFileSync(join(app, 'index.html'), `<!doctype html><head></head>${text}`)
    return { app }
  }
  const office = await officeWith(serving('new'))
  await shopOf(office.url, 'a', serving('new'))
  await shopOf(office.url, 'b', serving('old'))
  const states = async () => (await office.rollout(APP_PATH)).nodes.map(({ state }) => state)
  await becomes(states, ['applied', 'applied', 'waiting'])
})

test('a monitor sees the rollouts of the settings that it may read, and no others', async () => {
  const tokenFile = join(scratchDir(), 'tokens.json')
  const permissions = [{ verbs: ['monitor'] }, { verbs: ['read'], paths: ['settings/*'] }]
  const token = 'monitor-0123456789abcdef'
  writeFileSync(tokenFile, JSON.stringify({ tokens: [{ name: 'm', token, rights: permissions }] }))
  const office = await officeWith({ tokenFile })
  await office.state.set('wages', { version: 1 })
  for (const path of [PATH, 'wages']) await office.applied(path)
  const ask = (route: string) =>
    fetch(`${office.url}/_skerry/${route}`, { headers: { authorization: `Bearer ${token}` } })
  expect(await (await ask('rollout')).json()).toMatchObject([{ path: PATH }])
  const routes = [PATH, APP_PATH, 'wages'].map(
    async (path) => (await ask(`rollout/${path}`)).status,
  )
  expect(await Promise.all(routes)).toEqual([200, 200, 403])
})

test('bad reports and trials are refused, and change nothing', async () => {
  const office = await officeWith()
  for (const [route, body, code] of [
    ['applied/settings/none', '', 'NOT_FOUND'],
    ['applied/settings/*', '', 'PATH_INVALID'],
    [`applied/${PATH}`, '{"eror":"no paper"}', 'REQUEST_INVALID'],
    [`applied/${PATH}`, '{"error":{}}', 'REQUEST_INVALID'],
    [`applied/${PATH}`, 'null', 'REQUEST_INVALID'],
    [`applied/${PATH}`, '{', 'JSON_INVALID'],
    [`rollout/${PATH}`, '{}', 'REQUEST_INVALID'],
    [`rollout/${PATH}?on=nobody`, '{}', 'REQUEST_INVALID'],
  ] as const) {
    expect((await failure(await post(office, route, body))).code, route + body).toBe(
      `SKERRY_${code}`,
    )
  }
  expect(await office.rollout(PATH)).toEqual({ path: PATH, version: '1', nodes: [] })
  const open = await officeWith({ static: true, filters: { [PATH]: { open: true } } })
  expect((await post(open, `applied/${PATH}`)).status).toBe(401)
})
