import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { Identity } from '../../src/client/identity.ts'
import { Requests } from '../../src/client/requests.ts'
import { system } from '../../src/client/system.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

test('a read that loses its connection, however late, fails if the client does not reconnect', async () => {
  let lastId = 0
  const requests = new Requests(
    system,
    () => true,
    () => ++lastId,
    () => undefined,
  )
  const identity = new Identity({ ending() {}, changed() {} }, false)
  identity.read([''], identity.scope)
  const failure = requests
    .ask(identity.scope, '"op":"list","path":"box/*"', true)
    .catch((error: unknown) => error)
  await vi.advanceTimersByTimeAsync(60_000)
  requests.lost(false)
  await vi.advanceTimersByTimeAsync(30_000)
  expect(await failure).toMatchObject({ code: 'SKERRY_OFFLINE' })
})
