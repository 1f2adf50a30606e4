import { skerryError, skerryErrorFrom } from '../../core/errors.ts'
import { Database, DURABLY, literal } from '../../features/postgres/database.ts'
import { reasonOf } from '../../core/reason.ts'
import { checkSettings } from '../../features/postgres/settings.ts'
import { failoverWarning, primaryColumns, type PrimaryState } from './failover.ts'
import { FIND_OUTDATED, SCHEMA, UPGRADE, type Verb } from './schema.ts'

/** The size at which no further call is added to a transaction. */
const BATCH_CHARACTERS = 512 * 1024
const MAX_WAITING = 100_000
const INSUFFICIENT_PRIVILEGE = '42501'

export interface CallOptions {
  readonly timeoutMs?: number
  readonly warn: (message: string) => void
}

interface Call {
  readonly text: string
  readonly resolve: (answer: never) => void
  readonly reject: (error: unknown) => void
}

/** Sends a process's calls to the registry in order. Queued calls share the next round trip and transaction. */
export class Calls {
  readonly #database: Database
  readonly #cluster: string
  readonly #warn: CallOptions['warn']
  readonly #waiting: Call[] = []
  #sent: readonly Call[] = []
  #isSending = false
  /** False after any failure, since the next connection may reach another database. */
  #isPrepared = false
  #isFirstUse = true
  #primary: PrimaryState | undefined
  #primaryColumns = ''
  slots = 0
  risks: readonly string[] = []

  constructor(url: string, cluster: string, { timeoutMs, warn }: CallOptions) {
    this.#database = new Database(url, 'registry', timeoutMs)
    this.#cluster = cluster
    this.#warn = warn
  }

  /** @throws SKERRY_REGISTRY_UNAVAILABLE */
  async call<Answer>(verb: Verb, given: object = {}): Promise<Answer> {
    if (this.slots === 0) throw skerryError('REGISTRY_UNAVAILABLE', 'it is not open yet')
    if (this.#waiting.length >= MAX_WAITING)
      throw skerryError('REGISTRY_UNAVAILABLE', 'too many calls wait for it')
    return new Promise((resolve, reject) => {
      this.#waiting.push({ text: JSON.stringify({ verb, ...given }), resolve, reject })
      if (!this.#isSending) void this.#drain()
    })
  }

  async close(): Promise<void> {
    this.#fail(new Error('it was closed'))
    await this.#database.close()
  }

  async #drain(): Promise<void> {
    this.#isSending = true
    while (this.#waiting.length > 0) await this.#send().catch((error: unknown) => this.#fail(error))
    this.#isSending = false
  }

  async #send(): Promise<void> {
    if (!this.#isPrepared) {
      this.risks = await checkSettings(this.#database)
      await this.#database.install('clusters', SCHEMA, this.#isFirstUse)
      await this.#upgrade()
      this.#primaryColumns = await primaryColumns(this.#database)
      this.#isPrepared = true
      this.#isFirstUse = false
    }
    let size = 0
    const last = this.#waiting.findIndex(({ text }) => (size += text.length) >= BATCH_CHARACTERS)
    const calls = (this.#sent = this.#waiting.splice(0, last === -1 ? Infinity : last + 1))
    const batch = literal(`[${calls.map(({ text }) => text).join()}]`)
    // One message without parameters is one transaction, which commits without another message from this process.
    const rows = await this.#database.query<PrimaryState & { answer: never }>(
      `SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SELECT ${DURABLY};
      SELECT answer, ${this.#primaryColumns}
      FROM skerry.cluster_call(${literal(this.#cluster)}, ${this.slots}, ${batch}::jsonb) answer`,
    )
    this.#sent = []
    calls.forEach(({ resolve }, at) => resolve(rows[at]!.answer))
    if (rows[0]) this.#notePrimary(rows[0])
  }

  async #upgrade(): Promise<void> {
    if ((await this.#database.query(FIND_OUTDATED)).length === 0) return
    try {
      await this.#database.query(UPGRADE)
    } catch (error) {
      if ((error as { code?: unknown }).code !== INSUFFICIENT_PRIVILEGE) throw error
      this.#warn(
        'this database user may not update the function skerry.cluster_write, so a released job key ' +
          'may keep its checkpoint: start one process as the owner of that function',
      )
    }
  }

  #notePrimary(now: PrimaryState): void {
    const before = this.#primary
    const earlier = before?.timeline === now.timeline ? before?.written : undefined
    this.#primary = { ...now, written: now.written ?? earlier }
    const warning = before && failoverWarning(before, now)
    if (warning) this.#warn(warning)
  }

  #fail(error: unknown): void {
    this.#isPrepared = false
    const failure = skerryErrorFrom(error, 'REGISTRY_UNAVAILABLE', reasonOf(error))
    for (const { reject } of [...this.#sent, ...this.#waiting.splice(0)]) reject(failure)
  }
}
