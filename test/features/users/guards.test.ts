import { SignJWT } from 'jose'
import { describe, expect, test, vi } from 'vitest'
import { Guesses, guessTarget, MAX_FAILURES } from '../../../src/features/users/guesses.ts'
import { Passwords } from '../../../src/features/users/server/passwords.ts'
import type { UserDirectory } from '../../../src/features/users/server/user-directory.ts'
import { Removals } from '../../../src/features/users/server/removals.ts'
import { Signer } from '../../../src/features/users/server/signer.ts'
import type { NodeContext } from '../../../src/server/feature.ts'
import { silent } from '../../../src/server/log.ts'
import { Tokens } from '../../../src/server/tokens/tokens.ts'
import { LocalStore } from '../../../src/store/local.ts'
import { MemoryEngine } from '../../../src/store/memory.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { passwordOf, account, ROLES } from './fleet.ts'

// Calls the checks themselves, since no request can be timed to meet a change of the users or of the clock.

const HOUR_MS = 3_600_000

const newAda = async () =>
  new Tokens({ roles: ROLES, people: [await account('ada')] }).usersById.get('ada')

/** A store, and a list whose only user is `users.somebody`. */
async function scene() {
  const env = new VirtualEnv()
  const store = await LocalStore.open(new MemoryEngine(), env)
  const find = (name: string): unknown => (name === 'ada' ? users.somebody : undefined)
  const users = { somebody: await newAda(), named: find, withId: find }
  return { env, store, users }
}

describe('the right password', () => {
  async function checking() {
    const { env, store, users } = await scene()
    const guesses = new Guesses(store, env)
    const passwords = new Passwords(users as UserDirectory, guesses, silent)
    const usual = { name: 'ada', password: passwordOf('ada'), address: 'a' }
    const check = (request = {}) =>
      passwords.check({ ...usual, isAbandoned: () => false, retryAfter() {}, ...request }).then(
        ({ id }) => id,
        ({ code }: { code: string }) => code,
      )
    return { users, guesses, check }
  }

  test.each([
    [{}, 'ada'],
    [{ isFileOutdated: true }, 'SKERRY_TOKEN_FILE_OUTDATED'],
    [{ somebody: undefined }, 'SKERRY_SIGN_IN_REFUSED'],
  ])('with the list %o gives %s', async (state, result) => {
    const { users, check } = await checking()
    Object.assign(users, state)
    expect(await check()).toBe(result)
  })

  test('is refused if it is replaced while it is hashed', async () => {
    const [{ users, check }, changed] = [await checking(), await newAda()]
    // The check asks this just before it hashes.
    const isAbandoned = () => queueMicrotask(() => (users.somebody = changed))
    expect(await check({ isAbandoned })).toBe('SKERRY_SIGN_IN_REFUSED')
  })

  test('is refused for a locked user', async () => {
    const { users, guesses, check } = await checking()
    for (let n = 0; n < MAX_FAILURES; n++)
      await guesses.failed({ name: 'ada', address: `${n}`, password: guessTarget(users.somebody) })
    expect(await check()).toBe('SKERRY_SIGN_IN_LOCKED')
  })

  test.each([
    ['one address', () => 'a', 64],
    ['many addresses', String, 256],
  ])(
    'is refused beyond the queue of %s, and not hashed for a client that has left',
    async (_name, addressOf, queued) => {
      const { check } = await checking()
      const results = await Promise.all(
        Array.from({ length: queued + 3 }, (_, n) =>
          check({ address: addressOf(n), isAbandoned: () => true }),
        ),
      )
      expect([results[queued - 1], results.at(-1)]).toEqual([
        'SKERRY_REQUEST_INVALID',
        'SKERRY_SIGN_IN_DELAYED',
      ])
    },
  )
})

describe("a user's token", () => {
  async function signing() {
    const { env, store, users } = await scene()
    const options = { sessionMs: 12 * HOUR_MS, sessionMaxMs: 24 * HOUR_MS }
    const newSigner = () =>
      new Signer(
        { store, env, options } as unknown as NodeContext,
        users as UserDirectory,
        (error) => expect.unreachable(String(error)),
      )
    const signer = newSigner()
    return {
      env,
      store,
      users,
      options,
      newSigner,
      signer,
      ...(await signer.sign(users.somebody!)),
    }
  }

  test.each<[string, (signed: Awaited<ReturnType<typeof signing>>) => unknown, string]>([
    ['its time', ({ env }) => env.advance(12 * HOUR_MS + 1000), 'has expired'],
    [
      'a lowered maximum',
      ({ env, options }) => env.advance((options.sessionMaxMs = HOUR_MS)),
      'has expired',
    ],
    ['a clock that is set back', ({ env }) => env.stepClock(-2 * HOUR_MS), 'set back'],
    ['a new password', async ({ users }) => (users.somebody = await newAda()), 'revoked'],
  ])('ends with %s', async (_name, change, message) => {
    const signed = await signing()
    await signed.signer.refresh(signed.token)
    await change(signed)
    await expect(signed.signer.refresh(signed.token)).rejects.toThrow(message)
  })

  test('is refused if its user is removed during the check', async () => {
    const { signer, token, users } = await signing()
    const checking = signer.principalOf(token)
    users.somebody = undefined
    await expect(checking).rejects.toThrow('revoked')
  })

  test('is accepted by another server only if that shares the store', async () => {
    const { store, newSigner, token } = await signing()
    await expect(newSigner().principalOf(token)).rejects.toThrow('issued by another node')
    // Only shared stores have this method.
    Object.assign(store, { lead() {} })
    expect(await newSigner().principalOf(token)).toMatchObject({ name: 'ada' })
  })

  test.each([
    [{ alg: 'HS384', kid: 'k' }, { sub: 'ada' }],
    [{ alg: 'HS256' }, { sub: 'ada' }],
    [{ alg: 'HS256', kid: 'k' }, {}],
  ])('is not confused with one that has %j and %j', async (header, claims) => {
    const { signer } = await signing()
    const other = await new SignJWT(claims).setProtectedHeader(header).sign(new Uint8Array(48))
    expect(await signer.principalOf(other)).toBeUndefined()
    await expect(signer.refresh(other)).rejects.toMatchObject({ status: 400 })
    await expect(signer.refresh(undefined)).rejects.toMatchObject({ status: 401 })
  })
})

describe('a removed user who is listed again', () => {
  async function watching() {
    const { env, store } = await scene()
    const warn = vi.fn<(fields: object) => void>()
    const write = (by: string) =>
      store.merge(
        [{ path: `notes/${by}`, created: 1n, updated: 0n, origin: 'shop', by, data: '1' }],
        { peer: 'shop' },
      )
    const reported = () => warn.mock.calls.map(([fields]) => fields)
    return { start: () => new Removals(store, env, { ...silent, warn }), write, reported }
  }

  test('with a new password is reported once for each return', async () => {
    const { start, reported } = await watching()
    for (const ids of ['ada bob', 'ada', 'ada bob', 'ada bob', 'cy bob', 'ada bob'])
      await start().check(await Promise.all(ids.split(' ').map((id) => account(id))))
    expect(reported()).toEqual([{ ids: ['bob'] }, { ids: ['ada'] }])
  })

  test('is known from the entries that the store had at its first whole scan', async () => {
    const { start, write, reported } = await watching()
    const interrupted = start()
    await Promise.all([interrupted.addAuthors([]), interrupted.stop()])
    for (const author of ['ada', 'till']) await write(author)
    await start().addAuthors(['till'])
    await write('bob')
    await start().addAuthors(['till'])
    await start().check(await Promise.all(['ada', 'bob', 'till'].map((id) => account(id))))
    expect(reported()).toEqual([{ ids: ['ada'] }])
  })
})
