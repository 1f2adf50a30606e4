import type { TestContext } from 'vitest'
import type { Server } from '../../src/index.ts'
import { runningNode } from '../server/running.ts'
import { Application } from './application.ts'
import { PageServer } from './bundle.ts'
import { Browser, whyNoChromium } from './chromium.ts'
import { Cutter } from './cutter.ts'
import type { Dump } from './pages/dump.ts'

export class Scene {
  readonly server: Server
  readonly cutter: Cutter
  readonly browser: Browser
  readonly #pages: PageServer

  constructor(server: Server, cutter: Cutter, browser: Browser, pages: PageServer) {
    this.server = server
    this.cutter = cutter
    this.browser = browser
    this.#pages = pages
  }

  static async open(context: TestContext): Promise<Scene> {
    const why = whyNoChromium()
    if (why !== undefined) context.skip(why)
    const pages = await PageServer.open('test/browser/pages/client.ts')
    const server = await runningNode({ allowedOrigins: [pages.origin] })
    const cutter = await Cutter.open(Number(new URL(server.url).port))
    return new Scene(server, cutter, await Browser.open(), pages)
  }

  /** @param dump a storage to load before the client starts */
  async visit(offline: boolean | string = true, dump?: Dump): Promise<Application> {
    const application = new Application(await this.browser.visit(this.#pages.origin))
    if (dump) await application.call('load', dump)
    await application.call('connect', this.cutter.host, offline)
    return application
  }
}
