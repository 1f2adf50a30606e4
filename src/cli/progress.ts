import type { SingleBar } from 'cli-progress'

export type ProgressNotes = Readonly<Record<string, string | number>>

const bars = process.stderr.isTTY ? (await import('cli-progress')).default : undefined

/** A progress bar on stderr; silent unless that is a terminal. */
export class Progress {
  readonly #bar: SingleBar | undefined

  /**
   * Starts the progress bar.
   * @param what the name of the counted items. With `notes`, pass a cli-progress format string instead.
   * @param total the number of items; undefined if unknown
   */
  constructor(what: string, total: number | undefined, notes?: ProgressNotes) {
    if (bars === undefined) return
    const plain = total === undefined ? `{value} ${what}` : `{bar} {value}/{total} ${what}`
    const format = notes === undefined ? plain : what
    this.#bar = new bars.SingleBar(
      { format, stream: process.stderr, barsize: 40, clearOnComplete: true },
      bars.Presets.rect,
    )
    this.#bar.start(total ?? 0, 0, notes)
  }

  reach(done: number, notes?: ProgressNotes): void {
    this.#bar?.update(done, notes)
  }

  end(): void {
    this.#bar?.stop()
  }
}
