import { expect, onTestFinished, test } from 'vitest'
import type { Client } from '../../../src/client.ts'
import { scratchDir } from '../../cli/command.ts'
import { connected, untilOnline } from '../../client/connected.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { Line } from './line.ts'
import { arrives, hashOfBlob, outcome, PATIENT, photo, stored, tokenOf } from './scene.ts'

const progress = (client: Client) => expect.poll(() => client.sync.state.files, PATIENT)
const DONE = { unsent: 0, unsentBytes: 0, missing: 0 }

test('uploads and downloads resume after disconnects, without starting over', PATIENT, async () => {
  const line = await Line.to(await runningNode(), onTestFinished)
  line.cuts = [2e6, 5.5e6]
  const client = connected(line.url)
  for (const { blob, file } of [photo(3e6), photo(0)]) {
    expect(await client.files.put(blob)).toEqual(file)
    await client.set('a', { file })
    expect(await hashOfBlob(await client.files.get('a', file))).toBe(file.$file)
  }
  expect(line.cuts).toEqual([])
  expect(line.bytes).toBeLessThan(7.2e6)
  await expect(client.files.get('b', photo().file)).rejects.toMatchObject({
    code: 'SKERRY_FILE_UNKNOWN',
  })
  await expect(client.files.put('a' as never)).rejects.toMatchObject({
    code: 'SKERRY_VALUE_INVALID',
  })
})

test(
  'a device has the files of synced entries offline, until those entries are removed',
  PATIENT,
  async () => {
    const node = await runningNode()
    const line = await Line.to(node, onTestFinished)
    const [kept, other] = [await stored(node, 'articles/a', 300_000), await stored(node, 'other')]
    const options = { offline: true, directory: scratchDir(), keep: ['articles/*'] }
    const first = connected(line.url, options)
    await first.sync.caughtUp()
    await progress(first).toEqual(DONE)
    await first.close()
    line.down()
    const client = connected(line.url, options)
    expect(await hashOfBlob(await client.files.get('articles/a', kept))).toBe(kept.$file)
    await expect(client.files.get('other', other)).rejects.toMatchObject({ code: 'SKERRY_OFFLINE' })
    await node.state.delete('articles/a')
    line.up()
    await expect
      .poll(() => client.files.get('articles/a', kept).catch((error: unknown) => error), PATIENT)
      .toMatchObject({ code: 'SKERRY_FILE_UNKNOWN' })
  },
)

test.each([{}, { ifNoneMatch: '*' }])(
  'a file reaches its entry when the two went to different nodes: %j',
  PATIENT,
  async (condition) => {
    const [first, second] = [await runningNode(), await runningNode()]
    const client = connected([first.url, second.url], { offline: true })
    const file = await client.files.put(photo().blob)
    await progress(client).toEqual(DONE)
    await first.close()
    await expect.poll(() => client.sync.state.online && client.node, PATIENT).toBe(second.id)
    await client.set('checks/1', { file }, condition)
    await arrives(second, 'checks/1', file)
    await progress(client).toEqual(DONE)
  },
)

test('a refused file stays on the device until it is dismissed', PATIENT, async () => {
  const node = await runningNode({ maxFileBytes: 10 })
  const client = connected(node.url, { offline: true })
  const file = await client.files.put(photo(11).blob)
  const small = await client.files.put(photo(10).blob)
  await client.set('a', { file, small })
  await arrives(node, 'a', small)
  await progress(client).toMatchObject({ unsent: 1, error: { code: 'SKERRY_FILE_TOO_LARGE' } })
  await expect(client.erase()).rejects.toMatchObject({ code: 'SKERRY_WRITES_UNSENT' })
  await client.sync.dismiss('b')
  expect(client.sync.state.files.unsent).toBe(1)
  await client.sync.dismiss('a')
  await progress(client).toEqual(DONE)
})

test(
  "the next user gets no file of the last, but a device's token delivers it",
  PATIENT,
  async () => {
    const permissions = [{ verbs: ['read', 'write'] }]
    const node = await runningNode({
      tokenFile: await tokenFileOf({ ada: permissions, bob: permissions }),
    })
    const line = await Line.to(node, onTestFinished)
    const directory = scratchDir()
    const as = (name: string, device = false) =>
      connected(line.url, { offline: true, directory, device, token: tokenOf(name) })
    const ada = as('ada')
    await untilOnline(ada)
    line.down()
    await untilOnline(ada, false)
    const file = await ada.files.put(photo().blob)
    await ada.set('a', { file })
    await ada.close()
    line.up()
    const bob = as('bob')
    await bob.sync.caughtUp()
    await expect(bob.files.get('a', file)).rejects.toMatchObject({ code: 'SKERRY_FILE_UNKNOWN' })
    expect(await outcome(node, 'a', file, 'bob')).toBe('FILE_UNKNOWN')
    await bob.close()
    const till = as('bob', true)
    await arrives(node, 'a', file, 'bob')
    await progress(till).toEqual(DONE)
    await till.erase()
    line.down()
    await expect(as('bob').files.get('a', file)).rejects.toMatchObject({ code: 'SKERRY_OFFLINE' })
  },
)

test(
  'a device drops the files of a synced glob when it loses the permission to read it',
  PATIENT,
  async () => {
    const reading = async (glob: string) =>
      runningNode({ tokenFile: await tokenFileOf({ ada: [{ verbs: ['read'], paths: [glob] }] }) })
    const [before, after] = [await reading('articles/*'), await reading('other/*')]
    const file = await stored(before, 'articles/a')
    const client = connected([before.url, after.url], {
      offline: true,
      keep: ['articles/*'],
      token: tokenOf('ada'),
    })
    await client.sync.caughtUp()
    await progress(client).toEqual(DONE)
    await client.files.get('articles/a', file)
    await before.close()
    await expect
      .poll(() => client.files.get('articles/a', file).catch((error: unknown) => error), PATIENT)
      .toMatchObject({ code: 'SKERRY_FORBIDDEN' })
  },
)
