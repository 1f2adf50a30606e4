import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { connect } from '../../../src/client.ts'
import { scratchDir } from '../../cli/command.ts'
import { tokenOf } from '../../features/files/scene.ts'
import { releasedClient } from '../../released/builds.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import type { QuotaOptions } from '../../../src/index.ts'

const CODE = 'SKERRY_QUOTA_EXCEEDED'

async function chat(quota: QuotaOptions, open = connect) {
  const member = [{ verbs: ['read', 'write'], paths: ['messages/**'] }]
  const node = await runningNode({
    tokenFile: await tokenFileOf({ ada: member, bob: member }),
    quota,
  })
  const deviceOf = (user: string) => {
    const client = open(node.url, {
      WebSocket,
      token: tokenOf(user),
      offline: 'chat',
      directory: scratchDir(),
    })
    onTestFinished(async () => void (await client.close()))
    return client
  }
  const numbersOf = async (user: string) =>
    (await node.state.list<number>(`messages/${user}/*`)).map(({ data }) => data).reverse()
  return { node, deviceOf, numbersOf }
}

const upTo = (length: number) => Array.from({ length }, (_, n) => n)

test.each(['this release', '0.9.0'] as const)(
  'a client of %s waits for its quota, and loses nothing',
  async (release) => {
    const open = release === 'this release' ? connect : (await releasedClient('c1dcbf44')).connect
    const { node, deviceOf, numbersOf } = await chat({ writesPerMinute: 6000 }, open)
    const ada = deviceOf('ada')
    await ada.sync.caughtUp()
    const arrivals: unknown[] = []
    node.store.watch(({ changes }) =>
      arrivals.push(...changes.map(({ entry }) => Number(entry.data))),
    )
    const by = { name: 'ada', authenticated: true, may: () => false }
    node.state.text.parts.quota!.allowanceOf(by)!.charge({ writes: 6150 })
    await Promise.all(upTo(150).map((n) => ada.push('messages/ada/*', n)))
    expect(ada.sync.state).toMatchObject({ pending: 150, refused: [], lastError: { code: CODE } })
    await ada.sync.caughtUp()
    expect([arrivals, await numbersOf('ada')]).toEqual([upTo(150), upTo(150)])
    expect(ada.sync.state).toMatchObject({ pending: 0, refused: [] })
    await expect.poll(() => ada.sync.state.lastError).toBeUndefined()
  },
)

test("one user's endless loop holds up none of another's messages", async () => {
  const { deviceOf, numbersOf } = await chat({ writesPerMinute: 300, bytesPerDay: 300_000 })
  const [ada, bob] = [deviceOf('ada'), deviceOf('bob')]
  await Promise.all([ada.sync.caughtUp(), bob.sync.caughtUp()])
  let isOver = false
  let written = 0
  const loop = (async () => {
    while (!isOver && written < 9000) await ada.push('messages/ada/*', written++)
  })()
  await expect.poll(() => ada.sync.state.lastError?.code).toBe(CODE)
  for (const n of upTo(50))
    expect(await bob.push('messages/bob/*', n)).toMatchObject({ outcome: 'written' })
  isOver = true
  await loop
  expect(await numbersOf('bob')).toEqual(upTo(50))
  const arrived = await numbersOf('ada')
  // At most one delivery goes beyond the quota.
  expect(arrived.length).toBeLessThan(400)
  expect(arrived).toEqual(upTo(arrived.length))
  expect(ada.sync.state).toMatchObject({ pending: written - arrived.length, refused: [] })
})

test.each([
  [1, CODE],
  [0, 'SKERRY_UPLOADS_FORBIDDEN'],
])('a device keeps its file, and knows why, at a quota of %i', async (fileBytesPerDay, code) => {
  const { deviceOf } = await chat({ fileBytesPerDay })
  const ada = deviceOf('ada')
  await ada.sync.caughtUp()
  for (const name of ['first', 'second'])
    await ada.set(`messages/ada/${name}`, await ada.files.put(new Blob([name])))
  await expect
    .poll(() => ada.sync.state.files)
    .toMatchObject({ unsent: 2 - fileBytesPerDay, error: { code } })
  expect(await ada.set('messages/ada/text', 1)).toMatchObject({ outcome: 'written' })
})

test('a device continues a file that is larger than its quota as the bucket refills', async () => {
  const { node, deviceOf } = await chat({ fileBytesPerDay: 1e6 })
  const quota = node.state.text.parts.quota!
  const ada = deviceOf('ada')
  await ada.sync.caughtUp()
  const file = await ada.files.put(new Blob([new Uint8Array(1.9e6)]))
  await ada.set('messages/ada/film', file)
  await expect.poll(() => ada.sync.state.files).toMatchObject({ unsent: 1, error: { code: CODE } })
  const sent = quota.useOf('ada')!.fileBytes
  expect(sent).toBeLessThan(1.6e6)
  quota
    .allowanceOf({ name: 'ada', authenticated: true, may: () => false })!
    .refund({ fileBytes: sent })
  await expect.poll(() => ada.sync.state.files, { timeout: 120_000 }).toMatchObject({ unsent: 0 })
  expect(sent + quota.useOf('ada')!.fileBytes).toBe(1.9e6 + 4096)
})
