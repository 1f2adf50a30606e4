import { readText, unpack } from '../../core/codec.ts'
import { noteKey } from '../layout.ts'

/** The prefix of the notes in which `features/files/ledger.ts` records that the file of a path is on this node. */
const ATTACHMENTS = noteKey('files/attachment/')

/** A file that is not as its entry says. */
export interface FaultyFile {
  /** The SHA-256 that it should have. */
  readonly file: string
  readonly fault: 'missing' | 'damaged'
  /** The path of an entry that refers to it, if any does. */
  readonly path?: string
}

/** Learns from the records of a store which files its node should have, and compares that with those that are there. */
export class AttachedFiles {
  readonly #paths = new Map<string, string>()
  readonly #isWhole = new Map<string, boolean>()

  /** Looks at a record of the store. */
  record(key: string, value: Uint8Array): void {
    if (!key.startsWith(ATTACHMENTS)) return
    const { file, path, idleMs } = JSON.parse(readText(unpack(value), 'fact')) as Record<
      string,
      string | undefined
    >
    // Nothing refers to an idle file, so the node may remove it at any time.
    if (idleMs === undefined) this.#paths.set(file!, path!)
  }

  /** Takes note of a file that is there, with the SHA-256 of its bytes. */
  found(file: string, hash: string): void {
    this.#isWhole.set(file, hash === file)
  }

  get faulty(): FaultyFile[] {
    const damaged = [...this.#isWhole].filter(([, isWhole]) => !isWhole).map(([file]) => file)
    const missing = [...this.#paths.keys()].filter((file) => !this.#isWhole.has(file))
    return [...damaged, ...missing].map((file) => ({
      file,
      fault: this.#isWhole.has(file) ? 'damaged' : 'missing',
      ...(this.#paths.has(file) && { path: this.#paths.get(file) }),
    }))
  }
}

export function faultWords({ file, fault, path }: FaultyFile): string {
  return `${file}${path === undefined ? '' : `, a file of ${path},`} is ${fault}`
}
