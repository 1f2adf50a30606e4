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
   * Delivers a notice from another process. Unknown notices are ignored: that process may run
   * another version, and the next poll finds the change anyway.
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
