import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, expect, onTestFinished, test } from 'vitest'
import { parseHead } from '../../../src/cli/admin/redis/head.ts'
import { type Move, moveOffRedis } from '../../../src/cli/admin/redis/move.ts'
import type { Env } from '../../../src/core/env.ts'
import { machineEnv } from '../../../src/server/machine/env.ts'
import { runningNode } from '../../server/running.ts'
import { whyNoRedis } from '../../support/redis-server.ts'
import { scratchDir } from '../command.ts'
import { run } from '../in-process.ts'
import { BASE, DATABASE, expectMovedWhole, frozenRedis, NAME_FLAGS } from './frozen.ts'

beforeEach((context) => {
  const why = whyNoRedis()
  if (why) context.skip(why)
})

const IN_USE = { code: 'SKERRY_REDIS_STORE_IN_USE' }
const DAY_NS = 86_400_000_000_000n

async function frozen() {
  const redis = await frozenRedis('abd2df5e')
  const { url, data } = redis
  const given = { connection: { url }, name: 'north', prefix: 'acme', data, progress: () => 0 }
  const move = (more: Partial<Move> = {}, env = machineEnv) =>
    moveOffRedis({ ...given, ...more }, env)
  return { ...redis, move }
}

/** An environment in which a wait lasts as long as `meanwhile`. */
function waitingFor(meanwhile: () => Promise<unknown>): Env {
  const setTimer: Env['setTimer'] = (_, callback) => {
    void meanwhile().then(callback)
    return () => undefined
  }
  return { ...machineEnv, setTimer }
}

test('a store of 0.8.0 moves off Redis whole, and Redis stays unchanged', () =>
  expectMovedWhole('abd2df5e'))

test('after the move, an import does not revive an entry whose tombstone Redis may have purged', async () => {
  const { move, data, expected } = await frozen()
  const behind = machineEnv.now() - BigInt(expected.madeAt) + DAY_NS
  const earlier = await runningNode({}, { ...machineEnv, now: () => machineEnv.now() - behind })
  await earlier.state.set('notes/gone', 1)
  const file = join(scratchDir(), 'old.ndjson')
  await run(['export', file, '--url', earlier.url])

  await move()
  const { url, state } = await runningNode({ memory: false, data })
  const { stderr } = await run(['import', file, '--url', url])
  expect(stderr).toContain('left out\tnotes/gone')
  expect(await state.get('notes/gone')).toBe(null)
})

test('a store is refused while a server is connected, also one without the lease', async () => {
  const { admin, move, data } = await frozen()
  const server = admin.duplicate()
  onTestFinished(() => server.disconnect())
  await server.subscribe(`${BASE}news@${DATABASE}`)
  await expect(move()).rejects.toMatchObject(IN_USE)
  expect(existsSync(data)).toBe(false)
})

test('a store is refused while its lease is renewed, and moves once the holder is silent', async () => {
  const { admin, move } = await frozen()
  await admin.hset(`${BASE}head`, 'holder', 'server')
  const beating = waitingFor(() => admin.hincrby(`${BASE}head`, 'beat', 1))
  await expect(move({}, beating)).rejects.toMatchObject(IN_USE)
  const silent = waitingFor(() => admin.ping())
  expect(await move({}, silent)).toMatchObject({ node: 'office' })
})

test('a commit during the copy leaves no data directory', async () => {
  const { admin, move, data } = await frozen()
  const progress = () => void admin.hincrby(`${BASE}head`, 'seq', 1)
  await expect(move({ progress })).rejects.toMatchObject(IN_USE)
  expect(existsSync(data)).toBe(false)
})

test.each(['entries', 'feed', 'index', 'data'])(
  'a store whose key %s was evicted is refused',
  async (key) => {
    const { admin, move, data } = await frozen()
    await admin.del(BASE + key)
    await expect(move()).rejects.toMatchObject({ code: 'SKERRY_REDIS_STORE_DAMAGED' })
    expect(existsSync(data)).toBe(false)
  },
)

test('a wrong name lists the stores that exist, and a wrong database says so', async () => {
  const { url, admin, port, data } = await frozen()
  await admin.hset('skerry:{registry}:head', 'version', '1')
  const unnamed = await run(['restore', url, '--data', data])
  expect(unnamed.code).not.toBe(0)
  expect(unnamed.stderr).toContain('it has these: --name north --prefix acme')
  expect(unnamed.stderr).not.toContain('registry')
  const elsewhere = await run(['restore', `redis://127.0.0.1:${port}`, '--data', data])
  expect(elsewhere.stderr).toContain('its database number')
  expect(existsSync(data)).toBe(false)
})

test('a directory that is not empty stays as it is', async () => {
  const { move, data } = await frozen()
  mkdirSync(data)
  writeFileSync(join(data, 'notes.txt'), 'mine')
  await expect(move()).rejects.toMatchObject({ code: 'SKERRY_DIR_NOT_EMPTY' })
  expect(readdirSync(data)).toEqual(['notes.txt'])
})

test('a user who may only read moves a store, and no message has a password', async () => {
  const { url, admin, data } = await frozen()
  const permissions = ['~acme:*', '+@read', '+@connection', '+info', '+pubsub|numsub']
  await admin.call('ACL', 'SETUSER', 'mover', 'on', '>right-secret', ...permissions)
  const file = join(scratchDir(), 'connection.json')
  const restore = (address: string, connection: string) => {
    writeFileSync(file, connection)
    return run(['restore', address, '--data', data, ...NAME_FLAGS, '--connection', file])
  }
  const wrong = url.replace('//', '//mover:wrong-secret@')
  const failures = [
    await restore(wrong, '{"timeoutMs":200}'),
    await restore(`${wrong}/x`, '{}'),
    await restore(wrong.replace('redis', 'redis+sentinal'), '{}'),
    await run(['restore', wrong.replace('redis://', ''), '--data', data]),
    await run(['restore', wrong.replace('redis://mover', ''), '--data', data]),
    await run(['restore', wrong.replace('redis', 'reddis'), '--data', data]),
    await restore(url, '{"password":wrong-secret}'),
  ]
  for (const { code, stdout, stderr } of failures) {
    expect(code).not.toBe(0)
    expect(stdout + stderr).not.toContain('secret')
  }
  const moved = await restore(url, '{"username":"mover","password":"right-secret"}')
  expect(moved).toMatchObject({ code: 0, stderr: '' })
})

test.each([
  ['redis://127.0.0.1:1', '--token-file'],
  ['backup', '--name'],
])('restore %s refuses %s', async (source, flag) => {
  const { stderr } = await run(['restore', source, '--data', scratchDir(), flag, 'x'])
  expect(stderr).toContain('SKERRY_OPTION_INVALID')
})

test('a store moves into the directory of SKERRY_DATA', async () => {
  const SKERRY_DATA = scratchDir()
  writeFileSync(`${SKERRY_DATA}/letter`, '')
  const { stderr } = await run(['restore', (await frozen()).url], { SKERRY_DATA })
  expect(stderr).toMatch(/^SKERRY_DIR_NOT_EMPTY: /)
  expect(stderr).toContain(SKERRY_DATA)
})

test('the earlier epochs of a store are read with their runs, and a newer format is refused', () => {
  const fields = { format: '2', nodeId: 'n', epoch: 'c', seq: '9', mark: '01', runs: 'r3:8' }
  const renewed = { ...fields, formerly: 'b=7=r1:1,r2:4 a', acknowledgedTo: '5' }
  const runs = [
    { id: 'r1', firstSeq: 1 },
    { id: 'r2', firstSeq: 4 },
  ]
  expect(parseHead(renewed)?.identity).toEqual({
    nodeId: 'n',
    epoch: 'c',
    runs: [{ id: 'r3', firstSeq: 8 }],
    formerly: [{ epoch: 'b', ending: { runs, seq: 7 } }, { epoch: 'a' }],
    acknowledgedTo: 5,
  })
  expect(() => parseHead({ ...fields, format: '3' })).toThrow('format')
})
