import { expect, test } from 'vitest'
import { ResponseTimeout } from '../../src/core/receiver.ts'
import { resolveUrlConsumers } from '../../src/events/server/url-consumers.ts'
import type { Logger } from '../../src/server/log.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { receiver } from '../features/webhooks/receiver.ts'
import { Site } from './site.ts'

const SCAN = 'x'.repeat(200_000)

test.each([
  ['a batch', 2, undefined, 15],
  ['a large single event', 1, undefined, 65],
  ['a large single event under timeoutMs', 1, 20_000, 20],
])(
  'the time limit of %s, as %i events with %s ms, is %i s',
  async (_, events, timeoutMs, limit) => {
    const books = await receiver()
    const clock = new VirtualEnv()
    books.respond = () => clock.advance(100_000)
    const billing = { url: books.hook.url, secretFile: books.hook.secretFile, timeoutMs }
    const [options] = resolveUrlConsumers({ billing }, clock, {} as Logger)
    const site = await Site.of({}, 'a1')
    const node = site.at('a1')
    for (let count = 0; count < events; count++) await site.env.pass(node.put(site.nextKey(), SCAN))
    const failed = new Promise((resolve) => node.once('error', resolve))
    node.consumeByUrl('billing', options!)
    await site.env.advance(100)
    expect(await failed).toStrictEqual(new ResponseTimeout(`no response in ${limit} s`))
  },
)
