import type { Entry } from '../../core/entry.ts'
import { filesIn } from '../../core/file.ts'
import { isMergedOrigin, returnedWrite, timestampOrigin } from '../../core/merge/merge.ts'
import { hasLostEntries } from '../../store/disk-health.ts'
import type { Change } from '../../store/entry-store.ts'
import { JOINED } from '../../store/stored-version.ts'
import type { Attachments } from './attachments.ts'
import type { FileContext } from './context.ts'
import type { Fact, Ledger } from './ledger.ts'

interface Peers {
  isLeader(nodeId: string): boolean
  /** True while all entries are compared with a peer, since the link could not resume from a checkpoint. */
  isComparing(nodeId: string): boolean
}

/**
 * Finds the files that a node has lost along with their entries, as by a restore or a failover to a lagging replica.
 * Peers give the entries back, but most never had the bytes. The ledger went back too, so only those entries tell.
 */
export class Losses {
  readonly #context: FileContext
  readonly #attachments: Attachments
  readonly #peers: Peers

  constructor(context: FileContext, attachments: Attachments, peers: Peers) {
    this.#context = context
    this.#attachments = attachments
    this.#peers = peers
  }

  /** Asks for the files of entries that may have come back, and forgets those to which nothing refers any more. */
  follow(changes: readonly Change[]): void {
    const { store, ledger, failed } = this.#context
    const hasLoss = hasLostEntries(store) || store.disk?.unrescued !== undefined
    const returned: Fact[] = []
    const dropped: Fact[] = []
    const added: string[] = []
    for (const { before, after, entry, from } of changes) {
      const now = new Set(from === '' && ledger.open.size === 0 ? [] : filesIn(after?.data))
      if (now.size + ledger.open.size === 0) continue
      const old = new Set(filesIn(before?.data))
      const { path } = entry
      for (const file of old) if (!now.has(file)) dropped.push({ kind: 'wanted', file, path })
      const fresh = [...now].filter((file) => !old.has(file))
      if (from === '' || fresh.length === 0) continue
      for (const file of fresh) added.push(file)
      // A version that was merged here may bear this node's name beside a shop's new file.
      const isOwn = from !== JOINED && isWrittenAt(entry, store.nodeId)
      const isBack = isOwn || returnedWrite(store.nodeId, entry, before) !== undefined
      // A peer's whole write leaves no trace of this node, so a restored store suspects all that it had to compare.
      const isRefill = store.beganEmpty === false && this.#peers.isComparing(from)
      // Without a loss, a leader's entries with this node's name are those that a new machine fetches. It has their
      // files.
      const isSuspect = this.#peers.isLeader(from)
        ? isBack && hasLoss
        : isBack || hasLoss || isRefill
      // Others are in doubt until a peer has said that it lacks the file: most are new, and on their way.
      const loss = isOwn && !this.#peers.isLeader(from) ? 'known' : 'suspected'
      for (const file of isSuspect ? fresh : [])
        returned.push({ kind: 'wanted', file, path, from, loss, isAhead: true })
    }
    if (returned.length > 0) this.#want(returned).catch(failed)
    // A peer's claim may have overtaken its entry.
    if (ledger.hasClaims) this.#attachments.settle(added).catch(failed)
    if (dropped.length > 0) this.#drop(dropped).catch(failed)
  }

  #want(facts: readonly Fact[]): Promise<void> {
    const { ledger, store } = this.#context
    return ledger.inShortTurns(facts, async (fact) => {
      const [path, file] = [fact.path!, fact.file]
      if ((await this.#attachments.sizeAt(path, file)) !== undefined) return []
      if (!(await store.read(path))?.data?.includes(file)) return []
      return [{ ...fact, ...ledger.open.get(ledger.nameOf(fact)), loss: fact.loss! }]
    })
  }

  #drop(facts: readonly Fact[]): Promise<void> {
    const { ledger, changed } = this.#context
    return ledger.inTurn(async () => {
      const lost = facts.filter((fact) => ledger.open.get(ledger.nameOf(fact))?.loss)
      await ledger.save([], lost)
      if (lost.length > 0) changed()
    })
  }
}

/** True if a node has made the last write of a version, whole or as a patch, or has taken it from an offline client. */
function isWrittenAt(entry: Entry, nodeId: string): boolean {
  const origin = timestampOrigin(entry)
  // A merge on another node keeps the `via` of its last write, and may add that node's files.
  return origin === nodeId || (entry.via === nodeId && !isMergedOrigin(origin))
}

/** True if all peers are to be asked for a wanted file, since its sender lacks it or is not known. */
export function needsSearch({ loss, from }: Fact): boolean {
  return loss === 'known' || (loss === 'suspected' && from === JOINED)
}

/** Records that a peer lacks a wanted file. If its loss was suspected, it is known now. */
export function confirmLoss(ledger: Ledger, name: string): Promise<void> {
  return ledger.inTurn(async () => {
    const fact = ledger.open.get(name)
    if (fact?.loss === 'suspected') await ledger.save([{ ...fact, loss: 'known' }])
  })
}

/** Lists the lost files. One with a claim is not among them: its writer has yet to send it. */
export function lostFiles(ledger: Ledger): Fact[] {
  const lost = [...ledger.open.values()].filter(({ loss }) => loss === 'known')
  if (lost.length === 0) return lost
  const keyOf = ({ file, path }: Fact) => `${file} ${path}`
  const claims = [...ledger.open.values()].filter(({ kind }) => kind === 'claim')
  const claimed = new Set(claims.map(keyOf))
  return lost.filter((fact) => !claimed.has(keyOf(fact)))
}

/** Lists the references whose writers have neither sent the file nor a permission to it. */
export function unattachedFiles(ledger: Ledger): Fact[] {
  return [...ledger.open.values()].filter(({ loss }) => loss === 'unattached')
}
