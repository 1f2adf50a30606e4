import { expect, test } from 'vitest'
import { NS_PER_MS } from '../../../src/core/env.ts'
import { skerryError } from '../../../src/core/errors.ts'
import { LocalStore } from '../../../src/store/local.ts'
import { MemoryEngine } from '../../../src/store/memory.ts'
import { pivotKey } from '../../../src/features/pivot/protocol/keys.ts'
import { Outbox } from '../../../src/features/pivot/following/outbox.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'

test('a write that becomes due or needs resending while a page is pushed is pushed after that page', async () => {
  const env = new VirtualEnv(1)
  const store = await LocalStore.open(new MemoryEngine(), env, { nodeId: 'node' })
  const pushed: string[] = []
  let meanwhile = async (): Promise<void> => undefined
  const outbox = new Outbox(
    {
      ...{ env, leader: 'pivot:leader', hidden: () => undefined },
      push: async ({ path }) => {
        pushed.push(path)
        await meanwhile()
        return { status: 'delivered', deleted: undefined }
      },
    },
    pivotKey('users/*', store, 'http://leader'),
  )
  store.watch(({ changes }) => changes.forEach((change) => outbox.note(change)))
  const ahead = env.now() + 120_000n * NS_PER_MS
  const entry = { path: 'users/ahead', created: ahead, updated: 0n, origin: 'other', data: '1' }
  await store.merge([entry], { peer: 'other' })
  await store.write([{ path: 'users/now', decide: () => '1' }])

  const nothing = meanwhile
  meanwhile = async () => {
    meanwhile = nothing
    const shown = new Promise((resolve) => store.watch(resolve))
    env.advance(120_000)
    await shown
  }
  await outbox.drain(undefined)
  expect(pushed).toEqual(['users/now', 'users/ahead'])

  meanwhile = async () => outbox.pushAgain('users/ahead')
  outbox.pushAgain('users/ahead')
  await outbox.drain(undefined)
  expect(outbox.isEmpty).toBe(false)
})

test('a leader that refuses all it gets is unhealthy: the cursor stays, and nothing is set aside', async () => {
  for (const [entries, unwell] of [
    [3, true],
    [20, true],
    [20, false],
  ] as const) {
    const env = new VirtualEnv(1)
    const store = await LocalStore.open(new MemoryEngine(), env, { nodeId: 'node' })
    for (let n = 0; n < entries; n++) await store.write([{ path: `users/${n}`, decide: () => '1' }])
    const outbox = new Outbox(
      {
        ...{ env, leader: 'pivot:leader', hidden: () => undefined },
        push: async ({ path }) => {
          if (unwell || path === 'users/7')
            throw skerryError('PEER_REFUSED', 'leader', 'status 500')
          return { status: 'delivered', deleted: undefined }
        },
      },
      pivotKey('users/*', store, 'http://leader'),
    )
    const drained = outbox.drain(undefined)
    if (unwell) await expect(drained).rejects.toMatchObject({ code: 'SKERRY_PEER_REFUSED' })
    else await drained
    expect(outbox.cursor).toBe(unwell ? 0 : store.seq)
    const aside = [...outbox.undeliverable].map(({ path }) => path)
    expect(aside).toEqual(unwell ? [] : ['users/7'])
  }
})
