import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { withStoppedRegistry } from '../../src/cli/cluster/stopped-registry.ts'
import { copyRegistry } from '../../src/cluster/registry-copy.ts'
import { supersedeEpochs } from '../../src/cluster/registry/embedded.ts'
import type { Registry } from '../../src/cluster/registry/registry.ts'
import { openRegistryStore } from '../../src/cluster/server/directory.ts'
import { registryClient } from '../../src/cluster/server/registries.ts'
import { KeyMarkers } from '../../src/cluster/work/key-markers.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { run } from '../cli/in-process.ts'
import { newName } from '../features/postgres/scene.ts'
import { formerKeepers, reportedLosses } from './former-keepers.ts'

export const SLOTS = Array.from({ length: 64 }, (_, slot) => slot)

export function copy(url: string, data: string, name = 'feeds') {
  return run(['cluster', 'copy-registry', url, '--data', data, '--name', name])
}

function hashFiles(directory: string): string[] {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true })
  const paths = files.filter((one) => one.isFile()).map((one) => join(one.parentPath, one.name))
  return paths.map((path) => path + createHash('sha256').update(readFileSync(path)).digest('hex'))
}

/** Declares the tests that each kind of database must pass as the target of a copy. */
export function testCopiesTo(database: { url: string }): void {
  async function openTarget(name: string) {
    const target = registryClient(database.url, { prefix: 'skerry', name }) as Required<Registry>
    onTestFinished(() => target.close())
    await target.open(SLOTS.length)
    return target
  }

  test('resumes all jobs at their checkpoints under higher epochs, and only adds a file to its source', async () => {
    const { dataOf, start, expectAllResumed } = formerKeepers()
    const before = hashFiles(dataOf('a'))
    const { code, stdout, stderr } = await copy(database.url, dataOf('a'))
    expect([code, stdout]).toEqual([
      0,
      expect.stringContaining('3 members, 12 job keys and 12 checkpoints'),
    ])
    expect(stdout + stderr).not.toMatch(/sesame|may be missing/)
    expect(hashFiles(dataOf('a')).filter((file) => !file.includes('moved.txt'))).toEqual(before)
    const { members } = await (await openTarget('feeds')).read()
    expect(members.map(({ id }) => id).sort()).toEqual(['a', 'b', 'c'])

    const nodes = await Promise.all(['a', 'b', 'c'].map((id) => start(id, database.url)))
    await expectAllResumed()
    for (const node of nodes) expect(await reportedLosses(node)).toEqual([])
    for (const node of nodes) await node.close()
    const again = await copy(database.url, formerKeepers().dataOf('a'))
    expect([again.code, again.stderr]).toEqual([1, expect.stringContaining('already has')])
  })

  test('keeps the former host from running a second cluster, until the move is taken back', async () => {
    const { dataOf, listen, start, expectAllResumed } = formerKeepers()
    await copy(database.url, dataOf('a'), newName())
    const file = join(dataOf('a'), 'cluster', 'moved.txt')
    await expect(listen('a')).rejects.toMatchObject({
      code: 'SKERRY_REGISTRY_MOVED',
      message: expect.stringContaining(file) as string,
    })
    expect(readFileSync(file, 'utf8')).not.toContain('sesame')

    rmSync(file)
    const host = await start('a')
    for (const id of ['b', 'c']) await start(id, host.url)
    await expectAllResumed()
  })

  test('of a keeper that was behind is reported by one that came further', async () => {
    const { dataOf, start } = formerKeepers()
    const name = newName()
    await copy(database.url, dataOf('c'), name)
    expect(await reportedLosses(await start('a', database.url, name))).toEqual(['has a newer copy'])
  })

  test('outdates its source, once the former host has used it', async () => {
    const { dataOf, start } = formerKeepers()
    const name = newName()
    await (await start('a')).close()
    await copy(database.url, dataOf('a'), name)
    await (await start('a', database.url, name)).close()
    const { stderr } = await copy(database.url, dataOf('a'), newName())
    expect(stderr).toContain('may be missing')
  })

  test('keeps epochs that are ahead of the clock', async () => {
    const name = newName()
    const target = await openTarget(name)
    const epoch = Date.now() + 86_400_000
    await withStoppedRegistry(formerKeepers().dataOf('a'), (source) =>
      copyRegistry({ ...source, checkpoints: new Map(), epoch }, target),
    )
    const { run, version } = await target.head()
    await target.endRecovery(0, run)
    await target.openSession('s', 'a')
    expect(await target.claim('s', version, [5])).toEqual({
      granted: [{ slot: 5, epoch: epoch + 1 }],
    })
  })

  test.each(['reassert', 'saveCheckpoint', 'closeSession', 'restore'] as const)(
    'that fails at %s counts as a loss, until it is repeated',
    async (verb) => {
      const { dataOf, expected } = formerKeepers()
      const name = newName()
      const target = await openTarget(name)
      vi.spyOn(target, verb).mockRejectedValueOnce(new Error('interrupted'))
      await expect(
        withStoppedRegistry(dataOf('a'), (source) => copyRegistry(source, target)),
      ).rejects.toThrow('interrupted')
      const markers = new KeyMarkers(target, SLOTS.length)
      const life = (await target.head()).life!
      await markers.add('lost', life)
      expect(await markers.areKeysLost(life)).toBe(true)

      expect(await copy(database.url, dataOf('a'), name)).toMatchObject({ code: 0 })
      expect(await markers.areKeysLost(life)).toBe(false)
      for (const [key, value] of Object.entries(expected.checkpoints))
        expect(JSON.parse((await target.checkpoint(key))!)).toEqual(value)
      expect([(await target.read()).members.length, await target.sessions()]).toEqual([3, []])
    },
  )

  test.each<[string, (target: Registry) => Promise<unknown>]>([
    ['a job key', (target) => target.addKeys(new Map([[3, ['other']]]))],
    ['a worker', (target) => target.openSession('s', 'w')],
    ['a monitor', async (target) => target.campaign('m', (await target.head()).leadership)],
    [
      'a change of members',
      (target) => target.commit({ base: 0, members: [], left: [], moves: [], owners: [] }),
    ],
  ])('refuses a cluster that has %s, and adds nothing to it', async (_, use) => {
    const name = newName()
    const target = await openTarget(name)
    await use(target)
    const before = await target.keysIn([...SLOTS, SLOTS.length])
    const { stderr } = await copy(database.url, formerKeepers().dataOf('a'), name)
    expect(stderr).toContain('already has a cluster of this name')
    expect(await target.keysIn([...SLOTS, SLOTS.length])).toEqual(before)
  })

  test('may be repeated, but is not mixed with the copy of another registry', async () => {
    const { dataOf } = formerKeepers()
    const name = newName()
    const codes = []
    for (const id of ['a', 'a', 'c']) codes.push((await copy(database.url, dataOf(id), name)).code)
    expect(codes).toEqual([0, 0, 1])
  })

  test('fails if a member starts meanwhile', async () => {
    const target = await openTarget(newName())
    const restore = target.restore.bind(target)
    vi.spyOn(target, 'restore').mockImplementation(async (snapshot) => {
      await target.openSession('s', 'w')
      await restore(snapshot)
    })
    await expect(
      withStoppedRegistry(formerKeepers().dataOf('a'), (source) => copyRegistry(source, target)),
    ).rejects.toThrow('was used meanwhile')
  })

  test('of a restored registry warns, and leaves the loss to be reported', async () => {
    const { dataOf } = formerKeepers()
    const store = await openRegistryStore(join(dataOf('a'), 'cluster'), machineEnv)
    await supersedeEpochs(store, machineEnv)
    await store.close()
    const name = newName()
    const { code, stderr } = await copy(database.url, dataOf('a'), name)
    expect([code, stderr]).toEqual([0, expect.stringContaining('distribute all job keys again')])
    const target = await openTarget(name)
    const markers = new KeyMarkers(target, SLOTS.length)
    const life = (await target.head()).life!
    await markers.add('lost', life)
    expect(await markers.areKeysLost(life)).toBe(true)
  })
}
