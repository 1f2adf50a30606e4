import { describe, expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { type Client, connect } from '../../../src/client.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { NOWHERE } from './tablet.ts'
import { loadFrozen } from './frozen.ts'
import { LastingEngine } from './lasting.ts'

const ADA = 'ada-0123456789abcdef'
const OFFLINE = { code: 'SKERRY_OFFLINE' }
const INCOMPLETE = { code: 'SKERRY_ERASE_INCOMPLETE' }

/** A node, and a device on which each start closes the client before. */
async function scene(release: string) {
  const tokenFile = await tokenFileOf({ ada: [{ verbs: ['read', 'write'] }] })
  const node = await runningNode({ tokenFile })
  await node.state.set('sales/1', 'delivered')
  const engines = new Map<string, LastingEngine>()
  const storage = async (name: string) =>
    engines.get(name) ?? engines.set(name, new LastingEngine()).get(name)!
  let client: Client | undefined
  onTestFinished(async () => void (await client?.close()))
  const start = async (url: string | string[], token: string | ((node: string) => string)) => {
    await client?.close()
    const options = { WebSocket, offline: 'van', storage, keep: ['sales/*'], token }
    const { sync } = (client = connect(url, options))
    await expect.poll(() => sync.state.ready).toBe(true)
    return client
  }
  /** Plays the device's past, or loads what a client of 0.3.0 has left after the same steps. */
  const before = (name: string, play: () => Promise<unknown>) =>
    release === '0.3.0' ? loadFrozen('26987e77', name, storage) : play()
  return { node, before, start }
}

describe.each(['0.3.0', 'this version'])('on a device that was used with %s', (release) => {
  test('erase() without a token erases a user who has signed out', async () => {
    const { node, before, start } = await scene(release)
    await before('signed out', async () => {
      await (await start(node.url, ADA)).sync.caughtUp()
      await start(NOWHERE, '')
    })
    await (await start(NOWHERE, '')).erase()
    await expect((await start(NOWHERE, ADA)).get('sales/1')).rejects.toMatchObject(OFFLINE)
  })

  test('erase() without a token keeps the writes of a user who never connected, and says so each time', async () => {
    const { before, start } = await scene(release)
    await before('never connected', async () =>
      (await start(NOWHERE, ADA)).set('sales/2', 'unsent'),
    )
    for (const unsent of [false, true])
      await expect((await start(NOWHERE, '')).erase({ unsent })).rejects.toMatchObject(INCOMPLETE)
    expect(await (await start(NOWHERE, ADA)).get('sales/2')).toMatchObject({ data: 'unsent' })
  })

  test.each([true, false])(
    'the data of a token for the second node only is hidden after the sign-out, and delivered (restart before: %s)',
    async (restarts) => {
      const { node, before, start } = await scene(release)
      const online = [NOWHERE, node.url]
      const offline = [NOWHERE, `http://${NOWHERE}/second`]
      const token = (address: string) => (address === NOWHERE ? '' : ADA)
      await before('empty first token', async () => {
        await (await start(online, token)).sync.caughtUp()
        await (await start(offline, token)).set('sales/2', 'unsent')
      })
      if (restarts) expect(await (await start(offline, token)).list('sales/*')).toHaveLength(2)
      await expect((await start(offline, () => '')).list('sales/*')).rejects.toMatchObject(OFFLINE)
      await (await start(online, token)).sync.caughtUp()
      expect(await node.state.get('sales/2')).toMatchObject({ data: 'unsent' })
    },
  )

  test('that data is hidden too if the token function returns undefined', async () => {
    const { node, before, start } = await scene(release)
    const tokens = new Map([[node.url, ADA]])
    const token = (address: string) => tokens.get(address)!
    await before('no first token', async () =>
      (await start([NOWHERE, node.url], token)).sync.caughtUp(),
    )
    tokens.clear()
    const guest = await start([NOWHERE, `http://${NOWHERE}/second`], token)
    await expect(guest.list('sales/*')).rejects.toMatchObject(OFFLINE)
  })
})
