import { readFile, rename, rm, stat, writeFile } from 'node:fs/promises'
import { isDeepStrictEqual } from 'node:util'
import { shownAddresses } from '../../../core/address.ts'
import { messageOf } from '../../../core/errors.ts'
import { fileFailure } from '../../file.ts'
import { writeErr } from '../../output.ts'

export interface Destination {
  readonly url: string
  /** The id of the target node's change feed; undefined if unknown. A new id means that the node may have lost data. */
  readonly epoch: string | undefined
  /** The paths and globs to import; undefined means all. */
  readonly key?: readonly string[] | undefined
}

interface BookmarkState extends Destination {
  readonly size: number
  readonly modifiedMs: number
  readonly lines: number
}

const SAVE_EVERY_MS = 1000

/**
 * The progress of an import, saved beside the input file so that an interrupted import can resume. It becomes invalid
 * if the file or the selected paths change, or if the target node loses or replaces its data.
 */
export class Bookmark {
  readonly #file: string
  #state: BookmarkState
  #saved: number
  #savedMs = performance.now()
  #hasWarned = false

  constructor(file: string, state: BookmarkState) {
    this.#file = file
    this.#state = state
    this.#saved = state.lines
  }

  static async of(file: string, to: Destination): Promise<Bookmark> {
    const { size, mtimeMs: modifiedMs } = await stat(file).catch((error: unknown) => {
      throw fileFailure(file, error)
    })
    const fresh = { ...to, url: shownAddresses(to.url), size, modifiedMs, lines: 0 }
    const kept = await readState(nameOf(file))
    const isValid = to.epoch !== undefined && isDeepStrictEqual({ ...kept, lines: 0 }, fresh)
    return new Bookmark(nameOf(file), isValid ? kept! : fresh)
  }

  get lines(): number {
    return this.#state.lines
  }

  /** Records how many lines are imported. Saves at most once a second, since reimporting a few is harmless. */
  async move(lines: number): Promise<void> {
    this.#state = { ...this.#state, lines }
    if (performance.now() - this.#savedMs >= SAVE_EVERY_MS) await this.save()
  }

  /** Saves the bookmark. Only warns if that fails, as on a read-only medium. */
  async save(): Promise<void> {
    if (this.#state.lines === this.#saved) return
    this.#saved = this.#state.lines
    this.#savedMs = performance.now()
    const next = `${this.#file}.next`
    try {
      await writeFile(next, `${JSON.stringify(this.#state)}\n`)
      await rename(next, this.#file)
    } catch (error) {
      if (!this.#hasWarned)
        writeErr(`if interrupted, the import starts over: ${messageOf(error)}\n`)
      this.#hasWarned = true
    }
  }

  remove(): Promise<void> {
    return rm(this.#file, { force: true })
  }
}

function nameOf(file: string): string {
  return `${file}.imported`
}

/** Reads an import's saved progress; undefined if missing or unreadable. The import then safely starts over. */
async function readState(name: string): Promise<BookmarkState | undefined> {
  const text = await readFile(name, 'utf8').catch(() => undefined)
  if (text === undefined) return undefined
  try {
    const state = JSON.parse(text) as BookmarkState | null
    return Number.isSafeInteger(state?.lines) ? (state as BookmarkState) : undefined
  } catch {
    return undefined
  }
}
