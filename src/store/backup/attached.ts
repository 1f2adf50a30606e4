import { readText, unpack } from '../../core/codec.ts'
import type { Engine } from '../engine.ts'
import { metadataKey, recordsAt } from '../layout.ts'
import { RECORD } from '../records.ts'

/** The prefix of the metadata records in which `features/files/ledger.ts` stores what a node knows of files. */
export const FACTS = metadataKey(RECORD.files)
const READ_FACTS = /^(attachment|claim|partial|upload|wanted)\//

/** Returns the hash of the file that a record is about; undefined for other records. */
export function parseFactKey(key: string): string | undefined {
  return key.startsWith(FACTS) ? /\/([0-9a-f]{64})\//.exec(key)?.[1] : undefined
}

/** A file that is not as its entry says. */
export interface FaultyFile {
  /** The SHA-256 that it should have. */
  readonly file: string
  readonly fault: 'missing' | 'damaged'
  /** The path of an entry that refers to it, if any does. */
  readonly path?: string
}

interface Claim {
  readonly file: string
  readonly path: string
  readonly owner: string
}

/** Learns from the records of a store which files its node should have, and compares that with those that are there. */
export class AttachedFiles {
  readonly #paths = new Map<string, string>()
  readonly #lost: (readonly [file: string, path: string])[] = []
  readonly #claims: Claim[] = []
  /** The uploads as `FILE OWNER`, and the idle attachments as `FILE PATH`. Either proves a claim. */
  readonly #uploads = new Set<string>()
  readonly #idleAttachments = new Set<string>()
  /** The files that are arriving, as `FILE OWNER`; only the owner if the hash is not known yet. */
  readonly #arriving = new Set<string>()
  readonly #isWhole = new Map<string, boolean>()

  /** Looks at a record of the store. */
  record(key: string, value: Uint8Array): void {
    if (!key.startsWith(FACTS) || !READ_FACTS.test(key.slice(FACTS.length))) return
    const { kind, file, path, owner, by, loss, idleMs } = JSON.parse(
      readText(unpack(value), 'fact'),
    ) as Record<string, string | undefined>
    if (kind === 'upload') this.#uploads.add(`${file} ${owner}`)
    else if (kind === 'partial') this.#arriving.add(owner === 'whole' ? `${by}` : `${file} ${by}`)
    else if (idleMs !== undefined) {
      // Nothing referred to the file at the last collection, so the node may remove it unless there is a new claim.
      if (kind === 'attachment') this.#idleAttachments.add(`${file} ${path}`)
    } else if (kind === 'attachment') this.#paths.set(file!, path!)
    else if (kind === 'claim') this.#claims.push({ file: file!, path: path!, owner: owner! })
    else if (loss === 'known') this.#lost.push([file!, path!])
  }

  /** Records a file that exists, with the SHA-256 of its bytes. */
  found(file: string, hash: string): void {
    this.#isWhole.set(file, hash === file)
  }

  /** The files that the node should have. */
  get expected(): string[] {
    return [...this.#expectedPaths.keys()]
  }

  get faulty(): FaultyFile[] {
    const paths = this.#expectedPaths
    const damaged = [...this.#isWhole].filter(([, isWhole]) => !isWhole).map(([file]) => file)
    const missing = [...paths.keys()].filter((file) => !this.#isWhole.has(file))
    return [...damaged, ...missing].map((file) => ({
      file,
      fault: this.#isWhole.has(file) ? 'damaged' : 'missing',
      ...(paths.has(file) && { path: paths.get(file) }),
    }))
  }

  get #expectedPaths(): Map<string, string> {
    // The writer of a claim without a proof has yet to send its file.
    const claimed = new Set(this.#claims.map(({ file, path }) => `${file} ${path}`))
    const lost = this.#lost.filter(([file, path]) => !claimed.has(`${file} ${path}`))
    const proven = this.#claims
      .filter((claim) => this.#isProven(claim))
      .map(({ file, path }) => [file, path] as const)
    return new Map([...lost, ...proven, ...this.#paths])
  }

  /** True if the node has had the file of a claim. A claim is settled only after its write, so a stop may come first. */
  #isProven({ file, path, owner }: Claim): boolean {
    if (this.#idleAttachments.has(`${file} ${path}`)) return true
    // An upload is recorded just before its bytes get their name.
    const isArriving = this.#arriving.has(`${file} ${owner}`) || this.#arriving.has(owner)
    return this.#uploads.has(`${file} ${owner}`) && !isArriving
  }
}

/** True if any entry of the store has a file. */
export async function hasAttachments(engine: Pick<Engine, 'scan'>): Promise<boolean> {
  return (await recordsAt(engine, `${FACTS}attachment/`, 1)).length > 0
}

export function faultWords({ file, fault, path }: FaultyFile): string {
  return `${file}${path === undefined ? '' : `, a file of ${path},`} is ${fault}`
}
