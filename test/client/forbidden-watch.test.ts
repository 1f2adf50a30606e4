import { expect, test, vi } from 'vitest'
import { tokenFileOf } from '../rules/caller.ts'
import { runningNode } from '../server/running.ts'
import { connected } from './connected.ts'
import { lineTo } from './offline/tablet.ts'

test('after 403 a watch has no value, and a plain listener gets only the error', async () => {
  const reads = (path: string) => tokenFileOf({ ada: [{ verbs: ['read'], paths: [path] }] })
  const before = await runningNode({ tokenFile: await reads('wages/*') })
  await before.state.set('wages/bob', 100)
  const line = await lineTo(before)
  const after = await runningNode({ tokenFile: await reads('notes/*') })
  let token = 'ada-0123456789abcdef'
  const client = connected([line.url, after.url], { token: () => token })
  const listener = vi.fn()
  const observer = { next: vi.fn(), error: vi.fn(), reset: vi.fn(), hide: vi.fn() }
  const watch = client.watch('wages/*', listener)
  watch.subscribe(observer)
  await expect.poll(() => watch.value).toHaveLength(1)

  line.cut()
  await expect.poll(() => watch.failure?.status).toBe(403)
  expect([watch.value, watch.complete]).toEqual([undefined, false])
  const calls = [listener, observer.reset, observer.hide].map(({ mock }) => mock.calls.length)
  expect(calls).toEqual([1, 1, 0])

  // A change of user still takes the value from the listener.
  token = ''
  await client.refreshUser()
  await expect.poll(() => listener.mock.lastCall).toEqual([[]])
})
