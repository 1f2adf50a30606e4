import type { Notice } from './registry.ts'
import { readNotice } from './verbs.ts'

export class NoticeListeners {
  readonly #listeners = new Set<(notice: Notice) => void>()

  /** @param listener must not throw, since {@link notify} does not catch */
  subscribe(listener: (notice: Notice) => void): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  notify(notice: Notice): void {
    for (const listener of this.#listeners) listener(notice)
  }

  /**
   * Passes a broadcast message from another process to the listeners. Ignores unknown messages, which may come from
   * another version. Losing one is harmless, since processes also poll for changes.
   */
  receive(text: string): void {
    const notice = noticeIn(text)
    if (notice) this.notify(notice)
  }
}

function noticeIn(text: string): Notice | undefined {
  try {
    return readNotice(JSON.parse(text))
  } catch {
    return undefined
  }
}
