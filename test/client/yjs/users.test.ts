import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { ClientOptions } from '../../../src/client.ts'
import { MemoryEngine } from '../../../src/client/offline/storage/engine.ts'
import { scratchDir } from '../../cli/command.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { connected, untilOnline } from '../connected.ts'
import { lineTo, tablet } from '../offline/tablet.ts'
import { append, attach, GLOB, open, textAt } from './editor.ts'

const USER_CHANGED = { code: 'SKERRY_USER_CHANGED' }

const [ADA, ADA_RENEWED, BOB] = [
  'ada-0123456789abcdef',
  'ada-fedcba9876543210',
  'bob-0123456789abcdef',
]

function memoryStorage() {
  const engines: Record<string, MemoryEngine> = {}
  return async (name: string) =>
    (engines[name] ??= Object.assign(new MemoryEngine(), { lasts: true }))
}

/** Ada has saved a word, and her connection is cut. */
async function scene(options: ClientOptions = { offline: 'app' }) {
  const tokenFile = join(scratchDir(), 'tokens.json')
  const issue = (ofAda: string, verbs = ['read', 'write', 'delete']) => {
    const tokens = Object.entries({ ada: ofAda, bob: BOB }).map(([name, token]) => ({
      name,
      token,
      rights: [{ verbs }],
    }))
    writeFileSync(tokenFile, JSON.stringify({ tokens }))
  }
  issue(ADA)
  const writers = new Set<unknown>()
  const directory = scratchDir()
  const start = (port: number) =>
    runningNode({
      tokenFile,
      port,
      memory: false,
      data: directory,
      filters: {
        [GLOB]: { write: (_, data: unknown, { principal }) => (writers.add(principal), data) },
      },
    })
  const node = await start(0)
  const port = Number(new URL(node.url).port)
  const line = await lineTo(node)
  let token = ADA
  const client = connected(line.url, { ...options, token: () => token })
  const ada = await open(client, { saveMs: 0 })
  await ada.save('saved')
  line.cut()
  await untilOnline(client, false)
  const swap = (next: string) => {
    token = next
    return client.refreshUser()
  }
  const reissue = async (...given: Parameters<typeof issue>) => {
    issue(...given)
    await node.close()
    return start(port)
  }
  return { reissue, node, line, client, ada, swap, writers }
}

const MODES = [{ offline: 'app' }, {}]

test.each([...MODES, { offline: 'app', device: true }])(
  "no save goes out under another user's opaque token, with %j",
  async (options) => {
    const { node, line, client, ada, swap, writers } = await scene(options)
    const user = client.currentUser()
    const swapping = swap(BOB)
    const early = ada.save(' early').catch((error: unknown) => error)
    await swapping
    const late = ada.save(' late').catch((error: unknown) => error)
    expect([user.state, user.principal, ada.closed]).toEqual(['undecided', 'ada', []])
    const again = attach(client, {}, ada.doc)
    const copied = again.provider.flush().catch((error: unknown) => error)
    line.heal()
    expect(await Promise.all([early, late, copied])).toMatchObject(Array(3).fill(USER_CHANGED))
    await client.sync.caughtUp()
    expect([user.state, ada.closed, [...writers]]).toEqual(['ended', [USER_CHANGED.code], ['ada']])
    expect(() => attach(client, {}, ada.doc)).toThrow(expect.objectContaining(USER_CHANGED))
    expect(await textAt(node, BOB)).toBe('saved')

    await swap(ADA)
    await attach(client, {}, ada.doc).provider.destroy()
    await expect.poll(() => textAt(node, BOB)).toBe('saved early late')
  },
)

test.each(MODES)("the same user's new opaque token closes no editor, with %j", async (options) => {
  const { line, client, ada, swap, reissue } = await scene(options)
  const node = await reissue(ADA_RENEWED)
  await swap(ADA_RENEWED)
  ada.type(' more')
  line.heal()
  await expect.poll(() => textAt(node, BOB)).toBe('saved more')
  await ada.save('!')
  await expect.poll(() => textAt(node, BOB)).toBe('saved more!')
  expect([ada.closed, ada.errors, client.sync.state.conflicts]).toEqual([[], [], []])
})

test('a waiting save goes on offline once its token is back', async () => {
  const { ada, swap, client } = await scene()
  await swap(BOB)
  const saving = ada.save(' more')
  await swap(ADA)
  await saving
  expect((await open(client)).read()).toBe('saved more')
})

test.each(MODES)(
  "the next user's editor gets none of the former's text, and stays open, with %j",
  async (options) => {
    const { node, line, client, swap, ada } = await scene(options)
    await node.state.delete(GLOB)
    const swapping = swap(BOB)
    const bob = attach(client)
    await swapping
    const saving = bob.save('his')
    line.heal()
    await Promise.all([saving, bob.provider.whenSynced])
    expect([bob.read(), bob.closed, ada.read()]).toEqual(['his', [], 'saved'])
  },
)

test.each(MODES)('losing access closes the editor, with %j', async (options) => {
  const { line, ada, reissue } = await scene(options)
  await reissue(ADA, ['write'])
  line.heal()
  await expect.poll(() => ada.closed).toEqual(['SKERRY_FORBIDDEN'])
})

test("the device's copy loads though the node has refused the token first", async () => {
  const nodeFor = async (name: string) =>
    runningNode({ tokenFile: await tokenFileOf({ [name]: [{ verbs: ['read', 'write'] }] }) })
  const storage = memoryStorage()
  const device = tablet({ token: ADA, storage })
  await append(await device.visit(await nodeFor('ada')), 'saved')
  const node = await nodeFor('bob')
  // A storage that opens first would load the document as if the node were out of reach.
  const openAfterRefusal = async (openStorage: typeof storage) => {
    let release!: () => void
    const refused = new Promise<void>((resolve) => (release = resolve))
    const client = await device.start(node, {
      storage: (name) => refused.then(() => openStorage(name)),
    })
    client.watch(GLOB, () => undefined, release)
    return open(client)
  }
  expect((await openAfterRefusal(storage)).read()).toBe('saved')
  await expect(openAfterRefusal(memoryStorage())).rejects.toMatchObject({ status: 401 })
  await expect(open(connected(node.url, { token: ADA }))).rejects.toMatchObject({ status: 401 })
})

test('a user who may not read is refused, and one who may not delete tries no compaction', async () => {
  const tokenFile = await tokenFileOf({
    ada: [{ verbs: ['read', 'write'] }],
    bob: [{ verbs: ['write'] }],
  })
  const { url } = await runningNode({ tokenFile })
  const as = (name: string) => connected(url, { offline: true, token: `${name}-0123456789abcdef` })
  await expect(open(as('bob'))).rejects.toMatchObject({ status: 403 })
  const client = as('ada')
  await append(client, 'a', 'b')
  expect(await (await open(client)).provider.compact()).toBe(false)
  expect(client.sync.state).toMatchObject({ refused: [], lastError: undefined })
})
