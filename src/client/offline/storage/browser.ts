import { ClientError } from '../../error.ts'
import { type Frame, type PageDocument, type Platform, sleep } from '../../platform.ts'
import { isFull } from '../error.ts'
import type { Engine } from './engine.ts'
import { type DatabaseFactory, IndexedEngine } from './indexeddb.ts'
import { PutJournal } from './put-journal.ts'

/** The number of attempts to open IndexedDB. Opening can fail while the browser is clearing the database. */
const OPEN_TRIES = 5
const OPEN_PAUSE_MS = 200

/** The frame through which a page opens its databases, once its own `indexedDB` has failed. */
const frames = new WeakMap<PageDocument, Frame>()

/** Opens the IndexedDB databases of one client. */
export class BrowserDatabases {
  readonly #platform: Platform
  /** True once one of them was open. The app then counts on durable writes, so no other may be in memory. */
  #wasOpen = false

  constructor(platform: Platform) {
    this.#platform = platform
  }

  /**
   * Resolves to undefined if there is no IndexedDB, or if the browser forbids it, as some do in private windows.
   * @param begin initialises the database
   * @throws if the storage is full or broken
   */
  async open(
    name: string,
    begin: (engine: Engine) => Promise<Engine>,
  ): Promise<Engine | undefined> {
    const { globals } = this.#platform
    for (let tries = 1; ; tries++) {
      let engine: Engine | undefined
      try {
        if (!globals.indexedDB) return undefined
        engine = await this.#connect(name)
        engine = await begin(engine)
        this.#wasOpen = true
        // Without persistence, the browser may clear the storage when the disk is full.
        globals.navigator?.storage?.persist?.().catch(() => false)
        return engine
      } catch (error) {
        if (engine === undefined && !this.#wasOpen && isForbidden(error)) return undefined
        engine?.close()
        if (isFull(error) || error instanceof ClientError || tries === OPEN_TRIES) throw error
        await sleep(this.#platform, tries * OPEN_PAUSE_MS)
      }
    }
  }

  /** Once WebKit's storage process has ended, a document can open no database until it is reloaded. A new frame can. */
  async #connect(name: string): Promise<Engine> {
    const { globals } = this.#platform
    const { document } = globals
    const known = document && frames.get(document)
    try {
      return await connectIn(known?.isConnected ? known.contentWindow : globals, name)
    } catch (error) {
      if (!document?.head || isFull(error)) throw error
      const frame = document.createElement('iframe')
      frame.hidden = true
      document.head.append(frame)
      try {
        const engine = await connectIn(frame.contentWindow, name)
        // The frame has to stay, since its databases close with it.
        frames.set(document, frame)
        return engine
      } catch {
        frame.remove()
        throw error
      }
    }
  }
}

/** True in a browser with IndexedDB, also if that is forbidden. Some browsers then throw when the property is read. */
export function hasIndexedDb({ globals }: Platform): boolean {
  try {
    return globals.indexedDB !== undefined
  } catch {
    return true
  }
}

function connectIn(window: Frame['contentWindow'], name: string): Promise<Engine> {
  const journal = new PutJournal(window ?? {}, name)
  return IndexedEngine.connect(window?.indexedDB as DatabaseFactory, name, journal)
}

/** Firefox signals a private window by InvalidStateError, and Chromium says that blocked site data is "denied". */
function isForbidden(error: unknown): boolean {
  const { name, message } = Object(error) as Error
  return name === 'SecurityError' || name === 'InvalidStateError' || /\bdenied\b/.test(message)
}
