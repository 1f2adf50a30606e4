import { describe, expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import type { Server } from '../../../../src/index.ts'
import { postgresStore } from '../../../../src/postgres.ts'
import { connected } from '../../../client/connected.ts'
import { leaseMs, newName, timeoutMs, withPostgres } from '../../../features/postgres/scene.ts'
import {
  account,
  admitted,
  followerOf,
  linkToken,
  officeWith,
  shopOf,
  signedIn,
  statusWith,
  tokenOf,
} from '../../../features/users/fleet.ts'
import { releasedBuild, releasedClient } from '../../../released/builds.ts'
import { firstSeed } from '../../../support/tiers.ts'
import { directory } from '../../directory.ts'
import { runningNode } from '../../running.ts'
import { firm, HIDDEN, PARTS, PUMP, readStored, ROLES, SHOWN } from './firm.ts'
import { expectSameForTechnician } from './history.ts'

const keys = ['firms/**']

/** Starts a leader with the part, and the link tokens of two followers, of which one is below the other. */
async function leader() {
  const rights = [
    { verbs: ['read', 'write', 'delete'], paths: keys },
    { verbs: ['admin'], paths: ['link'] },
  ] as const
  const tokens = [
    { ...linkToken('depot', 'north'), rights },
    { ...linkToken('van', 'north/van'), rights, at: ['north'] },
  ]
  const ada = await account('ada', '**', 'tech:x')
  const eve = await account('eve', '**', 'office:x')
  const scene = await officeWith({ roles: ROLES, people: [ada, eve], tokens }, { keys })
  await scene.office.state.set(PUMP, { ...SHOWN, cents: 700 })
  return { ...scene, ada, eve }
}

const signIn = async (node: Server, name: string) =>
  connected(node.url, { token: await signedIn(node, name) })

test('followers hide the fields, and keep them in a set once nobody there has the role', async () => {
  const { office, change, ada } = await leader()
  const { shop: depot } = await shopOf(office, 'depot', { keys })
  const { shop: van } = await shopOf(depot, 'van', { keys })
  await expect.poll(() => readStored(van)).not.toBeNull()
  const tech = await signIn(van, 'ada')
  expect((await tech.get(PUMP))!.data).toEqual(SHOWN)
  await expect(tech.patch(PUMP, { cents: 1 })).rejects.toMatchObject(HIDDEN)
  await change({ people: [{ ...ada, roles: ['office:x'] }] })
  await expect.poll(() => van.status().people!.count).toBe(1)
  await (await signIn(van, 'ada')).set(PUMP, { name: 'Big pump' })
  await expect.poll(() => readStored(office)).toEqual({ name: 'Big pump', cents: 700 })
  expect(office.status().people!.followers).toMatchObject([{ outdated: false }])
})

test('a follower of 0.9.0 gets its users without those permissions, and still learns of removals', async () => {
  const { office, change, ada } = await leader()
  const options = { ...(await followerOf(office, 'depot')).options, keys, data: await directory() }
  const old = await (await releasedBuild('c1dcbf44')).createServer({ port: 0, ...options })
  onTestFinished(() => old.close())
  await old.listen()
  await expect.poll(() => admitted(old, ['ada', 'eve'])).toEqual(['ada', 'eve'])
  await expect.poll(() => readStored(old)).not.toBeNull()
  const tech = await signIn(old, 'ada')
  for (const ask of [() => tech.get(PUMP), () => tech.set(PUMP, SHOWN)])
    await expect(ask()).rejects.toMatchObject({ code: 'SKERRY_FORBIDDEN' })
  expect(await statusWith(old, await signedIn(old, 'ada'), 'firms/x/notes/*')).toBe(200)
  const followers = () => office.status().people!.followers
  await expect.poll(followers).toMatchObject([{ outdated: false, lacksHide: true }])
  expect(JSON.stringify(office.status())).toContain("is too old to enforce 'hide'")

  await change({ people: [ada] })
  await expect.poll(() => old.status().people!.count).toBe(1)
  expect(await admitted(old, ['ada', 'eve'])).toEqual(['ada'])

  await old.close()
  const upgraded = await runningNode({ ...options, memory: undefined })
  await expect.poll(() => upgraded.status().people!.list!.current).toBe(true)
  expect((await (await signIn(upgraded, 'ada')).get(PUMP))!.data).toEqual(SHOWN)
  expect(followers()[0]!.lacksHide).toBeUndefined()
})

test('a device of 0.9.0 gets no hidden value, and its set keeps it', async () => {
  const { node } = await firm()
  const { connect } = await releasedClient('c1dcbf44')
  const options = { offline: true, keep: [PARTS], directory: await directory() }
  const phone = connect(node.url, { ...options, token: tokenOf('ada'), WebSocket })
  onTestFinished(async () => void (await phone.close()))
  await phone.sync.caughtUp()
  expect((await phone.get(PUMP))!.data).toEqual(SHOWN)
  await phone.set(PUMP, { name: 'Big pump' })
  await expect(phone.patch(PUMP, { cents: 1 })).rejects.toMatchObject(HIDDEN)
  expect(await readStored(node)).toEqual({ name: 'Big pump', cents: 700 })
})

describe('on PostgreSQL', () => {
  const postgres = withPostgres()
  const storeOptions = (name: string) => ({
    memory: undefined,
    store: postgresStore(postgres.url, { leaseMs, timeoutMs, name }),
  })

  test('hidden values change nothing that a restricted user receives', async () => {
    await expectSameForTechnician(firstSeed() + 1, () => ({ options: storeOptions(newName()) }))
  })

  test('one server hides and keeps what the office writes at another', async () => {
    const name = newName()
    const { olga } = await firm(storeOptions(name))
    const { ada } = await firm(storeOptions(name))
    const watch = ada.watch(PARTS)
    await olga.patch(PUMP, { stock: 2, cents: 800 })
    await expect.poll(() => watch.value?.[0]?.data).toEqual({ ...SHOWN, stock: 2 })
    await ada.set(PUMP, SHOWN)
    expect((await olga.get(PUMP))!.data).toEqual({ ...SHOWN, cents: 800 })
  })
})
