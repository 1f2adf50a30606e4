import { expect, test } from 'vitest'
import { follow } from '../../src/client/follow.ts'
import { SyncStatus } from '../../src/client/status.ts'
import { system } from '../../src/client/system.ts'

const refusal = (message: string, reason?: string) =>
  Response.json({ code: 'SKERRY_UNAUTHENTICATED', message, reason }, { status: 401 })
const changed = () =>
  refusal('the token was revoked, or its rights have changed', 'permissions-changed')

/** Follows the feed of a node that gives these answers, and resolves to the first change. */
function firstChange(...answers: Response[]) {
  const endpoint = {
    url: '',
    token: 't',
    signal: new AbortController().signal,
    renewToken: async () => {},
  }
  const after = (delayMs: number, run: () => void) =>
    system.after(delayMs < 60_000 ? 0 : delayMs, run)
  const platform = { ...system, after, fetch: async () => answers.shift()! }
  const status = new SyncStatus(async () => {}, true)
  const source = { platform, status, route: () => endpoint, isClosed: () => false, doubt() {} }
  return follow(source, 'a/*', { after: 'c' }).next()
}

test('follow() goes on however often the permissions of its token change', async () => {
  const page = Response.json({
    changes: [{ path: 'a/1', deleted: true }],
    cursor: 'd',
    more: false,
  })
  const { value } = await firstChange(...Array.from({ length: 5 }, changed), page)
  expect(value).toMatchObject({ path: 'a/1' })
})

test('follow() ends if the next request shows that the token was withdrawn', async () => {
  await expect(firstChange(changed(), refusal('it is unknown'))).rejects.toThrow('it is unknown')
})
