import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { EmbeddedRegistry, readTable } from '../../src/cluster/registry/embedded.ts'
import { openRegistryStore, supersedeDirectory } from '../../src/cluster/server/directory.ts'
import { skerryError } from '../../src/core/errors.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { LocalStore } from '../../src/store/local.ts'
import { openEngine } from '../../src/store/sqlite.ts'
import { freePort } from '../support/free-port.ts'
import { formerKeepers, reportedLosses } from './former-keepers.ts'

async function changeRows(data: string, changes: Record<string, object>): Promise<void> {
  const store = await LocalStore.open(await openEngine(join(data, 'cluster')), machineEnv)
  for (const [path, change] of Object.entries(changes)) {
    const row = JSON.parse((await store.newest(path))!.data!) as object
    await store.write([{ path, decide: () => JSON.stringify({ ...row, ...change }) }])
  }
  await store.close()
}

/** Changes the port under which a keeper's directory lists a member. */
function moveMember(data: string, id: 'a' | 'b', port: number): Promise<void> {
  return changeRows(data, { [`cluster/members/00${id.charCodeAt(0).toString(16)}`]: { port } })
}

async function openRegistry(data: string, env = machineEnv) {
  const store = await openRegistryStore(join(data, 'cluster'), env)
  const registry = new EmbeddedRegistry(env, { openStore: async () => store, shared: true })
  onTestFinished(() => registry.close())
  await registry.open(64)
  return { registry, epoch: (await readTable(store))!.epoch }
}

test('a former keeper hosts the registry: all jobs resume at their checkpoints, under higher epochs', async () => {
  const { start, expectAllResumed } = formerKeepers()
  const host = await start('a')
  const nodes = [host, await start('b', host.url), await start('c', host.url)]
  await expectAllResumed()
  for (const node of nodes) expect(await reportedLosses(node)).toEqual([])
})

test('a former keeper does not host the registry beside another one, even while that restarts', async () => {
  const { dataOf, listen, start } = formerKeepers()
  const port = await freePort()
  await moveMember(dataOf('a'), 'b', port)
  const first = await start('b', undefined, 'feeds', port)
  const second = await listen('a')
  const refusal = () => second.status().cluster?.lastError
  await expect.poll(refusal).toContain("the member 'b' hosts")

  await first.close()
  // A program that is no node takes the address. Its second health check shows that an attempt has ended.
  const paths: unknown[] = []
  const stranger = createServer(({ url }, response) => response.end(String(paths.push(url))))
  onTestFinished(() => void stranger.close())
  await once(stranger.listen(port, '127.0.0.1'), 'listening')
  await expect.poll(() => paths.slice(0, 2)).toEqual(['/readyz', '/readyz'])
  expect(second.status().cluster?.state).toBe('joining')
  await once(stranger.close(), 'close')

  await start('b', second.url, 'feeds', port)
  await second.joined()
})

test('a former keeper does not host the registry beside one that waits to do so', async () => {
  const { dataOf, listen, start } = formerKeepers()
  const portOf = ({ url }: { url: string }) => Number(new URL(url).port)
  await moveMember(dataOf('b'), 'a', portOf(await start('a')))
  await moveMember(dataOf('c'), 'b', portOf(await listen('b')))
  const third = await listen('c')
  await expect.poll(() => third.status().cluster?.lastError).toContain("the member 'b' hosts")
})

test.each(['abd2df5e', 'af1b43ed'] as const)(
  'a keeper of %s that was behind repeats no epoch, and another one reports its newer copy',
  async (commit) => {
    const { start, resumed, expectHigherEpochs } = formerKeepers(commit)
    const host = await start('c')
    await expect.poll(() => Object.keys(resumed.checkpoints)).toHaveLength(8)
    expectHigherEpochs()
    await (await start('a', host.url)).close()
    expect(await reportedLosses(await start('a', host.url))).toEqual(['has a newer copy'])
  },
)

test.each(['mayHaveForgotten', 'hasHoles'])(
  'a keeper that was catching up (%s) reports that job keys may be lost',
  async (flag) => {
    const { start, dataOf } = formerKeepers()
    await changeRows(dataOf('c'), { 'cluster/keeper': { [flag]: true } })
    expect(await reportedLosses(await start('c'))).toEqual(['has lost data'])
  },
)

test('a keeper that came further, but stored nothing else, has no newer copy', async () => {
  const { dataOf, env } = formerKeepers()
  await changeRows(dataOf('b'), { 'cluster/keeper': { position: { term: 9, index: 99 } } })
  const { registry } = await openRegistry(dataOf('a'))
  expect(await supersedeDirectory(join(dataOf('b'), 'cluster'), registry, env)).toBe(false)
})

test('a keeper does not join before it could compare its copy', async () => {
  const { dataOf, env, listen } = formerKeepers()
  const { registry } = await openRegistry(dataOf('c'), env)
  const outage = vi.spyOn(registry, 'keysIn')
  outage.mockRejectedValue(skerryError('REGISTRY_UNAVAILABLE', 'cut off'))
  const node = await listen('a', registry)
  await expect.poll(() => node.status().cluster?.lastError).toContain('cut off')
  outage.mockRestore()
  await node.joined()
  expect(await reportedLosses(node)).toEqual(['has a newer copy'])
})

test('no keeper has a newer copy than one that went on alone', async () => {
  const { dataOf, env } = formerKeepers()
  await changeRows(dataOf('c'), { 'cluster/table': { version: 99 } })
  const { registry } = await openRegistry(dataOf('c'))
  expect(await supersedeDirectory(join(dataOf('a'), 'cluster'), registry, env)).toBe(false)
})

test('a keeper that has used the registry of another one counts as outdated if it hosts it later', async () => {
  // The epochs of this release are ahead of the clock, so the passing of time does not raise them.
  const { dataOf, env } = formerKeepers('af1b43ed')
  const first = await openRegistry(dataOf('a'), env)
  await supersedeDirectory(join(dataOf('b'), 'cluster'), first.registry, env)
  const second = await openRegistry(dataOf('b'), env)
  expect(second.epoch).toBeGreaterThan(first.epoch + 86_400_000)
  expect((await second.registry.head()).life).not.toBe((await first.registry.head()).life)
})

test('an unreadable copy keeps no former keeper out of its cluster', async () => {
  const { start, dataOf } = formerKeepers()
  writeFileSync(join(dataOf('b'), 'cluster', 'data.sqlite'), '')
  const node = await start('b', (await start('a')).url)
  expect(node.status().cluster?.state).toBe('joined')
})
