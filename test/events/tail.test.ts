import { expect, test } from 'vitest'
import { wallMs } from '../../src/core/env.ts'
import { keyAt } from '../../src/events/log/key.ts'
import { Tail } from '../../src/events/reading/tail.ts'
import { turnEnd } from '../../src/runtime/event-loop.ts'
import { VirtualEnv } from '../../src/testing/env.ts'

test('a tail yields the events that arrived during a slow poll', async () => {
  const env = new VirtualEnv(1)
  const came: { key: string; text: string }[] = []
  let looks = 0
  const source = {
    async *scanTexts({ from = '' }: { from?: string | undefined }) {
      const found = came.filter(({ key }) => key >= from)
      if (looks++ === 0) {
        came.push({ key: keyAt(wallMs(env) + 1000), text: '{}' })
        env.advance(20_000)
      }
      yield found
    },
  }
  const tail = new Tail(source, { env, from: keyAt(wallMs(env)) })
  const told: string[] = []
  const reading = (async () => {
    for await (const batch of tail.batches()) told.push(...batch.map(({ key }) => key))
  })()
  for (let at = 0; at < 5; at++) {
    await turnEnd()
    env.advance(1000)
  }
  tail.close()
  await reading
  expect(told).toEqual(came.map(({ key }) => key))
})
