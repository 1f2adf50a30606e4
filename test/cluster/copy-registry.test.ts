import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import { withStoppedRegistry } from '../../src/cli/cluster/stopped-registry.ts'
import { copyRegistry } from '../../src/cluster/registry-copy.ts'
import { EmbeddedRegistry } from '../../src/cluster/registry/embedded.ts'
import { openRegistryStore } from '../../src/cluster/server/directory.ts'
import { KeyMarkers } from '../../src/cluster/work/key-markers.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { scratchDir } from '../cli/command.ts'
import { run } from '../cli/in-process.ts'
import { runningNode } from '../server/running.ts'
import { freePort } from '../support/free-port.ts'
import { RedisServer, whyNoRedis } from '../support/redis-server.ts'
import { copy, SLOTS, testCopiesTo } from './copy-registry.ts'
import { formerKeepers } from './former-keepers.ts'

function withRedis(): { url: string } {
  const why = whyNoRedis()
  const scene = { url: '' }
  beforeEach((context) => {
    if (why) context.skip(why)
  })
  if (why) return scene
  let server: RedisServer
  beforeAll(async () => {
    server = await RedisServer.start('--requirepass', 'sesame')
    scene.url = server.url.replace('//', '//:sesame@')
  })
  afterAll(() => server.stop())
  return scene
}

describe('a copy to Redis', () => testCopiesTo(withRedis()))

describe('a copy', () => {
  test.each<[string, (target: EmbeddedRegistry) => unknown, string]>([
    [
      'grants leases',
      async (target) => target.endRecovery(0, (await target.head()).run),
      'already has',
    ],
    [
      'refuses a checkpoint',
      (target) => vi.spyOn(target, 'saveCheckpoint').mockResolvedValueOnce('moved'),
      'has restarted',
    ],
    [
      'restarts',
      async (target) => {
        const head = await target.head()
        vi.spyOn(target, 'head').mockResolvedValueOnce({ ...head, run: 'earlier' })
      },
      'has restarted',
    ],
  ])('fails if its target %s', async (_, disturb, message) => {
    const target = new EmbeddedRegistry(machineEnv, { shared: true })
    await target.open(SLOTS.length)
    await disturb(target)
    await expect(
      withStoppedRegistry(formerKeepers().dataOf('a'), (source) => copyRegistry(source, target)),
    ).rejects.toThrow(message)
  })

  test('keeps a stored epoch that is ahead of the clock, and a loss that was not made good', async () => {
    const data = formerKeepers().dataOf('a')
    const openStore = () => openRegistryStore(join(data, 'cluster'), machineEnv)
    const registry = new EmbeddedRegistry(machineEnv, { openStore, shared: true })
    await registry.open(SLOTS.length)
    const epoch = Date.now() + 1000 * 86_400_000
    await registry.reassert({ session: 's', worker: 'a' }, [{ slot: 0, epoch }])
    await registry.removeKeys(await registry.keysIn([SLOTS.length]))
    await new KeyMarkers(registry, SLOTS.length).add('lost', (await registry.head()).life!)
    await registry.close()
    const source = await withStoppedRegistry(data, async (contents) => contents)
    expect(source).toMatchObject({ epoch, isWhole: false })
  })
})

describe('the command', () => {
  const unreachable = async (scheme: string) =>
    `${scheme}://user:sesame@127.0.0.1:${await freePort()}/0`

  test('refuses a node that runs, whether it hosts the registry or not', async () => {
    const { dataOf, start } = formerKeepers()
    await start('b', (await start('a')).url)
    for (const id of ['a', 'b']) {
      const { stderr } = await copy(await unreachable('redis'), dataOf(id))
      expect(stderr).toContain('SKERRY_DATA_DIR_IN_USE')
    }
  })

  test('needs the name of the cluster, which the directory does not tell', async () => {
    const flags = ['--data', formerKeepers().dataOf('a')]
    const { stderr } = await run(['cluster', 'copy-registry', await unreachable('redis'), ...flags])
    expect(stderr).toContain('--name')
  })

  test('refuses a directory without a registry, and creates none', async () => {
    const data = scratchDir()
    await (await runningNode({ memory: false, data })).close()
    const before = readdirSync(data)
    for (const source of [data, join(data, 'missing')])
      expect((await copy(await unreachable('redis'), source)).stderr).toContain('has no registry')
    expect(readdirSync(data)).toEqual(before)
  })

  test.each([
    ['postgres', 'SKERRY_REGISTRY_UNAVAILABLE'],
    ['redis', 'SKERRY_REGISTRY_UNAVAILABLE'],
    ['http', 'SKERRY_OPTION_INVALID'],
  ])('shows no password and marks no move if it fails with %s', async (scheme, code) => {
    const data = formerKeepers().dataOf('a')
    const { stdout, stderr } = await copy(await unreachable(scheme), data)
    expect(readdirSync(join(data, 'cluster'))).not.toContain('moved.txt')
    expect(stderr).toContain(code)
    expect(stdout + stderr).not.toContain('sesame')
  })
})
