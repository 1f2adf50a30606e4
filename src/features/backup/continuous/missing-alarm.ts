import type { Bucket } from './bucket.ts'
import type { Run } from './catalog.ts'
import type { Lineage, Stored } from './lineage.ts'
import { NOTICE_FILE } from './names.ts'

const NOTICE_TEXT =
  'Skerry has not found what it had stored in this place. Is the disk mounted?\n' +
  'If you have moved or deleted the backup on purpose, delete this file to end the alarm.\n'

/** The most losses in a row whose return ends the alarm. */
const MISSING_RUNS_KEPT = 10

export type LastRun = Pick<Stored, 'run' | 'missing'>

/**
 * Notices that a bucket lacks the last run that the node has stored there. An object in that bucket keeps the alarm
 * through restarts. So the alarm ends if the operator deletes that object, or mounts a disk over it.
 */
export class MissingAlarm {
  isRaised = false
  /** The runs that were found missing since the alarm was raised. */
  missing: readonly string[] = []
  readonly #bucket: Bucket

  constructor(bucket: Bucket) {
    this.#bucket = bucket
  }

  /**
   * Compares the bucket with what the node remembers of it, before a run adds to it.
   * @param stored undefined if the node has stored nothing there
   */
  async inspect(
    runs: readonly Run[],
    lineage: Lineage,
    stored: LastRun | undefined,
  ): Promise<void> {
    this.missing = stored?.missing ?? []
    // A crash may have come between the header of a later run and its record.
    const isThere = (last: string) =>
      runs.some(({ id, header }) => header && id >= last && id in lineage.runs)
    if (stored && !isThere(stored.run) && !this.#isBack(runs)) {
      this.missing = [...this.missing, stored.run].slice(-MISSING_RUNS_KEPT)
      this.isRaised = true
      await this.#bucket.put(NOTICE_FILE, new TextEncoder().encode(NOTICE_TEXT))
      return
    }
    this.isRaised = await this.hasNotice()
    await this.endIfBack(runs)
    if (!this.isRaised) this.missing = []
  }

  async hasNotice(): Promise<boolean> {
    // If a key may list only its prefix, Ceph answers the GET of a missing object with 403.
    return (await this.#bucket.list('')).includes(NOTICE_FILE)
  }

  /** Ends the alarm if a missing run has been copied back. */
  async endIfBack(runs: readonly Run[]): Promise<void> {
    if (!this.isRaised || !this.#isBack(runs)) return
    // A key that may not delete must not hold up the backup. The alarm then stays, and names the object.
    this.isRaised = await this.#bucket.delete(NOTICE_FILE).then(
      () => false,
      () => true,
    )
  }

  #isBack(runs: readonly Run[]): boolean {
    return runs.some(({ id, header }) => header && this.missing.includes(id))
  }
}
