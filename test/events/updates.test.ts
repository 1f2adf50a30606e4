import { expect, test } from 'vitest'
import { Deadlines } from '../../src/events/put/deadlines.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { Records } from '../../src/events/log/records.ts'
import { Hints } from '../../src/events/repair/hints.ts'
import { MemoryEngine } from '../../src/store/memory.ts'

test('each put expires at its own deadline, however many wait before it', () => {
  const env = new VirtualEnv()
  const expired: string[] = []
  const puts = new Deadlines<string>(env, 100, (key) => expired.push(`${key} ${env.monotonicMs()}`))
  puts.add('first', env.monotonicMs())
  env.advance(30)
  puts.add('second', env.monotonicMs())
  env.advance(1000)
  expect(expired).toEqual(['first 100', 'second 130'])
})

test('the hint of the first retained event outlives retention', async () => {
  const hints = new Hints(new Records(new MemoryEngine()), new VirtualEnv(), 10)
  for (const key of ['a', 'b', 'c']) await hints.add('peer', key, '1')
  await hints.removeBefore('b')
  expect((await hints.page('peer', undefined, 10)).map(({ key }) => key)).toEqual(['b', 'c'])
})
