import type { Row } from './engine.ts'
import { fromText, toText } from './text.ts'

interface WebStorage {
  getItem(key: string): string | null
  setItem(key: string, value: string): void
  removeItem(key: string): void
}

/**
 * Holds rows in `localStorage` until IndexedDB has committed them. A browser drops a closing page's transaction if it
 * waits for another, whereas `localStorage` is synchronous. Where that is full or forbidden, the transaction must do.
 */
export class PutJournal {
  readonly #window: { readonly localStorage?: WebStorage }
  readonly #prefix: string

  constructor(window: object, database: string) {
    this.#window = window
    this.#prefix = `skerry-unsaved ${JSON.stringify(database)} `
  }

  add(row: Row): void {
    this.#ifUsable((storage) => storage.setItem(this.#keyOf(row), toText(row)))
  }

  remove(row: Row): void {
    this.#ifUsable((storage) => storage.removeItem(this.#keyOf(row)))
  }

  rows(): Row[] {
    return (this.#ifUsable(Object.keys) ?? [])
      .filter((key) => key.startsWith(this.#prefix))
      .flatMap((key) => this.#ifUsable((storage) => fromText(storage.getItem(key)!) as Row) ?? [])
  }

  #keyOf(row: Row): string {
    return this.#prefix + (row as { key: string }).key
  }

  #ifUsable<T>(use: (storage: WebStorage) => T): T | undefined {
    try {
      const { localStorage } = this.#window
      return localStorage && use(localStorage)
    } catch {
      return undefined
    }
  }
}
