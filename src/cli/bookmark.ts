import { readFile, rename, rm, stat, writeFile } from 'node:fs/promises'
import { isDeepStrictEqual } from 'node:util'
import { shownAddresses } from '../core/address.ts'
import { messageOf } from '../core/errors.ts'
import { fileFailure } from './file.ts'

/** The node, and the part of a file that it takes. */
export interface Destination {
  readonly url: string
  /** The epoch of the node's data. It differs on another node, and after this one has lost data. Undefined: unknown. */
  readonly epoch: string | undefined
  /** The only keys that are taken; undefined: all. */
  readonly key?: readonly string[] | undefined
}

/** Content of the file beside the imported one. */
interface Place extends Destination {
  readonly size: number
  readonly modifiedMs: number
  readonly lines: number
}

const SAVE_EVERY_MS = 1000

/**
 * How far a file was imported into a node, kept in a file beside it, so that an import that was cut short
 * goes on where it was. It counts only for the same data of a node, the same keys and the unchanged file.
 */
export class Bookmark {
  readonly #file: string
  #place: Place
  /** Lines that the file says, and since when. */
  #saved: number
  #savedMs = performance.now()
  #isTold = false

  constructor(file: string, place: Place) {
    this.#file = file
    this.#place = place
    this.#saved = place.lines
  }

  /** The bookmark of the file; at its start if there is none yet. */
  static async of(file: string, to: Destination): Promise<Bookmark> {
    const { size, mtimeMs: modifiedMs } = await stat(file).catch((error: unknown) => {
      throw fileFailure(file, error)
    })
    const fresh = { ...to, url: shownAddresses(to.url), size, modifiedMs, lines: 0 }
    const kept = await readPlace(nameOf(file))
    const holds = to.epoch !== undefined && isDeepStrictEqual({ ...kept, lines: 0 }, fresh)
    return new Bookmark(nameOf(file), holds ? kept! : fresh)
  }

  /** How many lines are done. */
  get lines(): number {
    return this.#place.lines
  }

  /** Moves it on; the file follows once a second, since merging a few lines again does no harm. */
  async move(lines: number): Promise<void> {
    this.#place = { ...this.#place, lines }
    if (performance.now() - this.#savedMs >= SAVE_EVERY_MS) await this.save()
  }

  /** An import does without where nothing can be written, as on a medium that is only read. */
  async save(): Promise<void> {
    if (this.#place.lines === this.#saved) return
    this.#saved = this.#place.lines
    this.#savedMs = performance.now()
    const next = `${this.#file}.next`
    try {
      await writeFile(next, `${JSON.stringify(this.#place)}\n`)
      await rename(next, this.#file)
    } catch (error) {
      if (!this.#isTold) process.stderr.write(`if cut off, it begins anew: ${messageOf(error)}\n`)
      this.#isTold = true
    }
  }

  remove(): Promise<void> {
    return rm(this.#file, { force: true })
  }
}

function nameOf(file: string): string {
  return `${file}.imported`
}

/** One that is missing or unreadable only means to begin at the start: a merge may come twice. */
async function readPlace(name: string): Promise<Place | undefined> {
  const text = await readFile(name, 'utf8').catch(() => undefined)
  if (text === undefined) return undefined
  try {
    const place = JSON.parse(text) as Place | null
    return Number.isSafeInteger(place?.lines) ? (place as Place) : undefined
  } catch {
    return undefined
  }
}
