import { filesIn } from '../../core/file.ts'
import type { Gate } from '../gate.ts'
import { metadataKey } from '../layout.ts'
import { RECORD } from '../records.ts'
import { isVersionStep, type StoreStep } from '../store-engine.ts'
import { FACTS, parseFactKey } from './attached.ts'

/** The most files that decisions have named, and whose upload may still follow. */
const MAX_EXPECTED_FILES = 10_000

const DECISIONS_KEY = metadataKey(RECORD.lastDecisions)
const ATTACHMENTS = `${FACTS}attachment/`

/** Tells a gate which commits are decisions, and which files belong to them. */
export class AwaitedCommits {
  readonly #gate: Gate
  readonly #isTask: (path: string) => boolean
  readonly #expectedFiles = new Set<string>()

  /** @param isTask tells the paths whose changes count as decisions. Otherwise a lost cancel would charge a card. */
  constructor(gate: Gate, isTask: (path: string) => boolean) {
    this.#gate = gate
    this.#isTask = isTask
  }

  /** @param steps those of the store; other databases have no decisions */
  add(steps: readonly StoreStep[]): void {
    const gate = this.#gate
    if (gate.hasEnded) return
    gate.noteCommit()
    const isDecision = steps.some((step) =>
      isVersionStep(step) ? this.#isTask(step.path) : step.key === DECISIONS_KEY,
    )
    if (isDecision) gate.noteDecision()
    if (!isDecision && gate.mode === 'actions' && this.#expectedFiles.size === 0) return
    for (const step of steps) {
      if (!isVersionStep(step)) this.#addRecord(step.key)
      else if (isDecision) for (const file of filesIn(step.held?.entry.data)) this.#expectFile(file)
    }
  }

  #addRecord(key: string): void {
    const file = parseFactKey(key)
    if (file === undefined) return
    // A device sends a file after the call that names it. Its attachment completes that decision.
    const isOfDecision = key.startsWith(ATTACHMENTS) && this.#expectedFiles.delete(file)
    if (isOfDecision) this.#gate.noteDecision()
    if (isOfDecision || this.#gate.mode === 'all') this.#gate.noteFile(file)
  }

  #expectFile(file: string): void {
    const expected = this.#expectedFiles.add(file)
    if (expected.size > MAX_EXPECTED_FILES) expected.delete(expected.values().next().value!)
    this.#gate.noteFile(file)
  }
}
