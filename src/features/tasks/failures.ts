import { nsToMs } from '../../core/env.ts'
import type { StateParts } from '../../state/parts.ts'
import { computeKey, readTask } from '../../state/rules/task-entry.ts'
import { decodeRecord, encodeRecord, readRecord } from '../../store/metadata.ts'
import { RECORD } from '../../store/records.ts'

export interface TaskFailure {
  readonly path: string
  readonly error: string
  readonly atMs: number
}

/**
 * Stores the last error of each task, for as long as the task exists. An error may quote a secret of the node, so it
 * stays out of the entry, which users and peers may read.
 */
export class TaskFailures {
  readonly #parts: StateParts

  constructor(parts: StateParts) {
    this.#parts = parts
  }

  read(path: string, key: string | undefined): TaskFailure | undefined {
    return readRecord<TaskFailure>(this.#parts.store, this.#name(path, key))
  }

  save(path: string, key: string, error: string): Promise<void> {
    const { store } = this.#parts
    const failure: TaskFailure = { path, error, atMs: nsToMs(store.time()) }
    return store.saveNotes([encodeRecord(this.#name(path, key), failure)])
  }

  /** Removes the errors of tasks that have ended, or were cancelled or replaced. */
  async prune(): Promise<void> {
    const { store } = this.#parts
    for await (const records of store.scanNotes(RECORD.taskError)) {
      const outdated: { name: string }[] = []
      for (const { name, value } of records) {
        const { path } = decodeRecord<TaskFailure>(value)
        const { key } = readTask((await store.read(path))?.data).record
        if (name !== this.#name(path, key)) outdated.push({ name })
      }
      if (outdated.length > 0) await store.saveNotes(outdated)
    }
  }

  #name(path: string, key = ''): string {
    return RECORD.taskError + computeKey(path, key, this.#parts.env.hash)
  }
}
