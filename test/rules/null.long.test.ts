import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import type { Client } from '../../src/client.ts'
import type { Where } from '../../src/core/query/options.ts'
import type { Server } from '../../src/index.ts'
import { run } from '../cli/in-process.ts'
import { connected } from '../client/connected.ts'
import { tablet } from '../client/offline/tablet.ts'
import { releasedClient } from '../released/builds.ts'
import { runningNode } from '../server/running.ts'
import { Caller, tokenFileOf } from './caller.ts'
import { GLOB, LIVE, BINNED, CONDITIONS, fill, releasedNode, idsOf, idsIn } from './null-scene.ts'

test.each([{}, { index: { [GLOB]: ['deletedAt'] } }])(
  'all reads agree, with %j',
  async (options) => {
    const node = await fill(await runningNode(options))
    const [client, caller] = [connected(node.url), new Caller(node, '')]
    const device = tablet({ keep: [GLOB] })
    await device.visit(node)
    const offline = await device.start()
    for (const [where, words, expected] of CONDITIONS) {
      const target = `/${GLOB}?where=${encodeURIComponent(words)}`
      for (const api of [node.state, client, offline]) {
        const found = await api.list(GLOB, { where })
        expect([idsOf(found), found.hints], words).toEqual([expected, []])
        expect((await api.count(GLOB, { where })).count, words).toBe(expected.length)
        const watch = (api as Client).watch(GLOB, { where })
        await expect.poll(() => idsOf(watch.value)).toEqual(expected)
        watch.close()
      }
      const listed = await run(['list', GLOB, '--where', words, '--json', '--url', node.url])
      const texts = [
        await caller.ask('GET', target),
        (await caller.open(target)).first,
        listed.stdout,
      ]
      expect(texts.map(idsIn), words).toEqual([expected, expected, expected])
    }
  },
)

test.each([
  ['keep', LIVE, ['blank'], ['blank', 'live']],
  ['keep', BINNED, ['binned', 'live'], ['binned']],
  ['a permission', LIVE, ['blank'], ['blank', 'live']],
  ['a permission', BINNED, ['binned', 'live'], ['binned']],
])(
  'a list that %s has limited by %j under 0.9.0 follows the upgrade',
  async (by, where, before, after) => {
    const isKept = by === 'keep'
    const rights = [{ verbs: ['read'], paths: [GLOB], ...(!isKept && { where }) }]
    const options = {
      tokenFile: await tokenFileOf({ ada: rights }),
      memory: false,
      data: tablet().directory,
    }
    const settings = {
      token: 'ada-0123456789abcdef',
      keep: [isKept ? { glob: GLOB, where } : GLOB],
    }
    const query = isKept ? { where } : {}
    const device = tablet(settings)
    const older = await releasedNode(options)
    const { connect } = await releasedClient('c1dcbf44')
    const visitAsReleased = async ({ url }: Server) => {
      const client = connect(url, {
        ...settings,
        offline: 'app',
        directory: device.directory,
        WebSocket,
      })
      onTestFinished(async () => void (await client.close()))
      await client.sync.caughtUp()
      const ids = idsOf(await client.list(GLOB, query))
      await client.close()
      return ids
    }
    expect(await visitAsReleased(older)).toEqual(before)
    // Either side may be upgraded first.
    await (await device.visit(older)).close()
    await older.close()
    const newer = await runningNode(options)
    await visitAsReleased(newer)
    await device.visit(newer)
    const found = await (await device.start()).list(GLOB, query)
    expect([idsOf(found), found.complete]).toEqual([after, true])
  },
)

test('the refusal of an undefined value in a condition names its field', async () => {
  const node = await runningNode()
  const apis = [node.state, connected(node.url), connected(node.url, { offline: true })]
  for (const where of [{ who: undefined }, { $or: [{ who: { in: [undefined] } }] }] as Where[])
    for (const api of apis) {
      await expect(api.list(GLOB, { where })).rejects.toThrow('who')
      await expect(api.count(GLOB, { where })).rejects.toThrow('who')
      await expect(async () => api.delete(GLOB, { where })).rejects.toThrow('who')
      expect(() => (api as Client).watch(GLOB, { where })).toThrow('who')
    }
  const keep = [{ glob: GLOB, where: { who: undefined } }]
  expect(() => connected(node.url, { offline: true, keep })).toThrow('who')
})
