import { writeFile } from 'node:fs/promises'
import { expect, test, type TestContext } from 'vitest'
import type { Server } from '../../../src/index.ts'
import { directory } from '../../server/directory.ts'
import { runningNode } from '../../server/running.ts'
import { Application } from '../../browser/application.ts'
import { PageServer } from '../../browser/bundle.ts'
import { Browser, shareChromium, whyNoChromium } from '../../browser/chromium.ts'
import { Cutter } from '../../browser/cutter.ts'
import type { Dump } from '../../browser/pages/dump.ts'
import { unzipped } from '../../released/directory.ts'

shareChromium()

const ADA = 'ada-0123456789abcdef'
const RENEWED = 'ada-again-0123456789'
const BOB = 'bob-0123456789abcdef'

/** A device on which several users sign in, one after the other. */
class Device {
  readonly server: Server
  readonly #cutter: Cutter
  readonly #browser: Browser
  readonly #origin: string
  #open: Application | undefined

  constructor(server: Server, cutter: Cutter, browser: Browser, origin: string) {
    this.server = server
    this.#cutter = cutter
    this.#browser = browser
    this.#origin = origin
  }

  static async start(context: TestContext): Promise<Device> {
    const why = whyNoChromium()
    if (why !== undefined) context.skip(why)
    const tokenFile = `${await directory()}/tokens.json`
    const permissions = [{ verbs: ['read', 'write'], paths: ['notes/{sub}/*'] }]
    const holders = { [ADA]: 'ada', [RENEWED]: 'ada', [BOB]: 'bob' }
    const tokens = Object.entries(holders).map(([token, name]) => ({
      name,
      token,
      rights: permissions,
    }))
    await writeFile(tokenFile, JSON.stringify({ tokens }))
    const { origin } = await PageServer.open('test/browser/pages/client.ts')
    const server = await runningNode({ allowedOrigins: [origin], tokenFile })
    const cutter = await Cutter.open(Number(new URL(server.url).port))
    return new Device(server, cutter, await Browser.open(), origin)
  }

  /** Closes the page that is open, and opens the application anew. */
  async signIn(token: string, online: boolean, dump?: Dump): Promise<Application> {
    await this.#open?.page.close()
    if (online) this.#cutter.mend()
    else this.#cutter.cut()
    this.#open = new Application(await this.#browser.visit(this.#origin))
    if (dump) await this.#open.call('load', dump)
    await this.#open.call('connect', this.#cutter.host, 'app', token)
    if (online) await this.#open.until({ online: true, pending: 0 })
    return this.#open
  }

  async cut(): Promise<void> {
    this.#cutter.cut()
    await this.#open!.until({ online: false })
  }

  async held(glob: string): Promise<unknown[]> {
    return (await this.server.state.text.list(glob)).map(({ data }) => JSON.parse(data!) as unknown)
  }
}

test('in Chromium: of two users who sign in on one device each reads and delivers only their own', async (context) => {
  const device = await Device.start(context)
  const ada = await device.signIn(ADA, true)
  await ada.call('set', 'notes/ada/1', 'read by Ada only')
  await ada.call('get', 'notes/ada/1')
  await device.cut()
  expect((await ada.call('set', 'notes/ada/2', 'unsent')).outcome).toBe('pending')

  const bob = await device.signIn(BOB, false)
  expect(await bob.call('refusal', 'notes/ada/1')).toBe('SKERRY_OFFLINE')
  expect((await bob.call('set', 'notes/bob/1', 'of Bob')).outcome).toBe('pending')
  await device.signIn(BOB, true)
  await expect.poll(() => device.held('notes/bob/*')).toEqual(['of Bob'])
  expect(await device.held('notes/ada/*')).toEqual(['read by Ada only'])

  // A token that this device has not seen: only the node knows that it is Ada's.
  const unknown = await device.signIn(RENEWED, false)
  await unknown.call('set', 'notes/ada/3', 'under a new token')
  const renewed = await device.signIn(RENEWED, true)
  await expect
    .poll(() => device.held('notes/ada/*'))
    .toEqual(['under a new token', 'unsent', 'read by Ada only'])
  await renewed.until({ pending: 0, refused: 0 })
  const again = await device.signIn(RENEWED, false)
  expect(await again.call('get', 'notes/ada/1')).toMatchObject([{ data: 'read by Ada only' }])
})

test('in Chromium: a storage erased at sign-out returns no data and delivers no writes', async (context) => {
  const device = await Device.start(context)
  const ada = await device.signIn(ADA, true)
  await ada.call('set', 'notes/ada/1', 'read')
  await ada.call('get', 'notes/ada/1')
  await device.cut()
  await ada.call('set', 'notes/ada/2', 'unsent')
  await ada.call('erase', true)
  const again = await device.signIn(ADA, false)
  expect(await again.call('refusal', 'notes/ada/1')).toBe('SKERRY_OFFLINE')
  await again.until({ pending: 0 })
  await device.signIn(ADA, true)
  expect(await device.held('notes/ada/*')).toEqual(['read'])
})

test('in Chromium: entries and pending writes stored by release 0.1.0 go only to the first user who signs in', async (context) => {
  const device = await Device.start(context)
  const read = { path: 'notes/ada/1', created: 1n, updated: 0n, origin: 'office', data: '"read"' }
  await device.server.store.merge([read], { peer: 'office' })
  const dump = JSON.parse(await unzipped('browser-of-user.json.gz')) as Dump

  const ada = await device.signIn(ADA, false, dump)
  expect(await ada.call('get', 'notes/ada/1')).toMatchObject([{ data: 'read' }])
  await ada.until({ pending: 1 })
  const bob = await device.signIn(BOB, true)
  expect(await bob.call('refusal', 'notes/ada/1')).toBe('SKERRY_FORBIDDEN')
  expect(await device.held('notes/ada/*')).toEqual(['read'])
  await device.signIn(ADA, true)
  await expect.poll(() => device.held('notes/ada/*')).toEqual(['unsent', 'read'])
})
