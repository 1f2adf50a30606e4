import { hash } from 'node:crypto'
import { expect, test, vi } from 'vitest'
import { Holder } from '../../../src/server/tokens/permissions.ts'
import { Sessions } from '../../../src/server/tokens/sessions.ts'
import { Tokens } from '../../../src/server/tokens/tokens.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'

function scene() {
  const env = new VirtualEnv()
  const holder = (ms: number) =>
    new Holder('ada', [], { expiresMs: Number(env.now() / 1_000_000n) + ms })
  return { env, holder, sessions: new Sessions(env, 0), end: vi.fn() }
}

test('a closed session has no timer and is not ended again, even if a renewal comes through late', () => {
  const { env, holder, sessions, end } = scene()
  const session = sessions.begin(holder(1000), end)
  session.close()
  expect(env.timers).toBe(0)
  session.renew(holder(2000))
  sessions.withdraw(() => false)
  expect([env.timers, end.mock.calls]).toEqual([0, []])
})

test('a session ends by the wall clock, also if that was set back', () => {
  const { env, holder, sessions, end } = scene()
  sessions.begin(holder(1000), end)
  env.stepClock(-500)
  env.advance(1499)
  expect(end).not.toHaveBeenCalled()
  env.advance(1)
  expect(end.mock.calls).toEqual([[expect.stringContaining('expired'), 'token-expired']])
})

const ada = { name: 'ada', token: 'ada-0123456789abcdef', rights: [{ verbs: ['read'] }] }
const fileOf = (token: object, anonymous?: object[]) =>
  JSON.stringify({ tokens: [token], anonymous })

test.each([
  [{}, true],
  [{ name: 'eve' }, false],
  [{ rights: [] }, false],
  [{ nodes: ['shop'] }, false],
  [{ place: 'north' }, false],
  [{ expires: '2030-01-01T00:00:00Z' }, false],
])('a token that changes by %j keeps its sessions: %s', (change, isKept) => {
  const before = new Tokens(fileOf(ada))
  new Tokens(fileOf({ ...ada, ...change }), before)
  expect(before.principalOf(ada.token)!.isWithdrawn!()).toBe(!isKept)
})

test('a digest may be written in capitals', () => {
  const sha256 = hash('sha256', ada.token).toUpperCase()
  const tokens = new Tokens(fileOf({ ...ada, token: undefined, sha256 }))
  expect(tokens.principalOf(ada.token)?.name).toBe('ada')
})

test('a token expires at the date in the token file, which must be a valid date', () => {
  const endOf = (expires: string) =>
    new Tokens(fileOf({ ...ada, expires })).principalOf(ada.token)!.expiresMs
  expect(endOf('2030-01-31T18:00+01:00')).toBe(Date.UTC(2030, 0, 31, 17))
  expect(endOf('2030-01-31')).toBe(new Date(2030, 0, 31).getTime())
  expect(() => endOf('2030-13-01')).toThrow(
    "the token 'ada' (/tokens/0): 'expires' is not a valid date",
  )
})

test.each([
  [['admin', 'read'], ['ada']],
  [['admin', 'write'], ['ada']],
  [['admin', 'read', 'write'], []],
  [['read'], []],
])('with the verbs %j, the administrators without all data are %j', (verbs, names) => {
  expect(new Tokens(fileOf({ ...ada, rights: [{ verbs }] })).adminsWithoutData).toEqual(names)
})
