import type { Entry } from '../../core/entry.ts'
import { filesIn } from '../../core/file.ts'
import { covers, matches } from '../../core/path.ts'
import { fieldsOf } from '../../core/query/fields.ts'
import { RECORD } from '../../store/records.ts'
import type { Annotation } from '../../store/store.ts'
import type { Bearer, FileContext } from './context.ts'
import { damagedName, type Fact, queriesOf } from './ledger.ts'

/** The most references of one writer that wait for their files. */
const MAX_CLAIMS = 20_000

/** The most paths that a claim lists in place of its writer's row-level permissions. */
const MAX_SOURCES = 100

/**
 * Decides through which paths a file may be read. A reference alone is only a claim, since anybody can write a hash. It
 * becomes an attachment if its writer has sent the bytes, or may read a path to which they are attached.
 * `README.md` defines the terms.
 */
export class Attachments {
  readonly #context: FileContext

  constructor(context: FileContext) {
    this.#context = context
  }

  /**
   * Resolves to the size of a file that is attached to the path, and is here with that size; otherwise to undefined.
   */
  async sizeAt(path: string, file: string): Promise<number | undefined> {
    const { ledger, volume } = this.#context
    const attachment = await ledger.get({ kind: 'attachment', file, path })
    const size = attachment && (await volume.size(file))
    return size === (attachment?.size ?? size) ? size : undefined
  }

  /** True if the file is attached to the path, but its bytes are known to be wrong. */
  async isDamagedAt(path: string, file: string): Promise<boolean> {
    const { ledger, volume } = this.#context
    const attachment = await ledger.get({ kind: 'attachment', file, path })
    if (attachment === undefined) return false
    const size = await volume.size(file)
    if (size !== undefined) return size !== (attachment.size ?? size)
    return (await volume.size(damagedName(file))) !== undefined
  }

  /** Records a claim for each file reference that a write adds. An edit thus grants no new access to its files. */
  annotate(
    { path, data }: Entry,
    before: Entry | undefined,
    writer: () => Bearer,
  ): Annotation | undefined {
    const [files, earlier] = [filesIn(data), filesIn(before?.data)]
    if (files.length + earlier.length === 0) return undefined
    const { ledger, failed } = this.#context
    const bearer = writer()
    const claims = this.#claimsOf(bearer, path, without(files, earlier))
    const facts = [...claims, ...removalsOf(bearer, before, without(earlier, files))]
    if (facts.length === 0) return undefined
    const saved = (): void => {
      ledger.saved(facts)
      this.settle(claims.map(({ file }) => file)).catch(failed)
    }
    return { notes: ledger.notesOf(facts), saved }
  }

  /**
   * Accepts a claim on a file that a linked node could not decide.
   * @param from the id of that node if it is an equal peer, which may pass the claim round in a circle
   */
  async claim(bearer: Bearer, path: string, file: string, from?: string): Promise<void> {
    const { ledger } = this.#context
    const isAsStrong = ({ reads, path: at }: Fact): boolean =>
      at === path && bearer.reads.every((glob) => reads!.some((own) => covers(own, glob)))
    if (from !== undefined && (await ledger.list('claim', file)).some(isAsStrong)) return
    const claims = this.#claimsOf(bearer, path, [file])
    await ledger.save(from === undefined ? claims : claims.map((claim) => ({ from, ...claim })))
    await this.settle([file])
  }

  /** True if an entry that was recovered from a trusted device of the bearer still lacks this file. */
  async isAwaitedFrom({ owner }: Bearer, file: string): Promise<boolean> {
    const claims = await this.#context.ledger.list('claim', file)
    return claims.some((claim) => claim.isTrusted && claim.owner === owner)
  }

  /** True if the file is here, and the bearer may attach it to these paths without sending its bytes. */
  async mayAttach(bearer: Bearer, paths: readonly string[], file: string): Promise<boolean> {
    if ((await this.#context.volume.size(file)) === undefined) return false
    const needsPermission =
      bearer.isRestricted === true ||
      paths.length === 0 ||
      (await this.#unattached(paths, file)).length > 0
    return !needsPermission || (await this.#possession(bearer, file)) !== undefined
  }

  /** Attaches a file that was just checked to paths that the bearer may write. False if it has been removed since. */
  async attach(bearer: Bearer, paths: readonly string[], file: string): Promise<boolean> {
    const { ledger, volume } = this.#context
    const isAttached = await ledger.inTurn(async () => {
      const size = await volume.size(file)
      if (size === undefined) return false
      const fresh = await this.#unattached(paths, file)
      // Save known facts again, so that the collector counts their idle time from now.
      if (paths.length === 0)
        await ledger.save([{ kind: 'upload', file, owner: bearer.owner, size }])
      const by = bearer.owner
      const save = (path: string) =>
        this.#save({ file, path, size, by }, fresh.includes(path) && !bearer.isLeader)
      // At once, so that they share a commit. The uploads of all other callers wait for this turn.
      await Promise.all(paths.map(save))
      return true
    })
    if (isAttached) await this.settle([file])
    return isAttached
  }

  /** Renews the attachments of a file whose bytes were lost or damaged, so that the nodes which wait for it get it. */
  async repaired({ isLeader }: Bearer, file: string, size: number): Promise<void> {
    const { ledger, goesUp } = this.#context
    await ledger.inTurn(async () => {
      const facts = (await ledger.list('attachment', file)).map((fact) => ({ ...fact, size }))
      const owed = facts.filter(({ path }) => !isLeader && goesUp(path!))
      await ledger.save(
        [...facts, ...owed.map((fact): Fact => ({ ...fact, kind: 'owed' }))],
        facts.map((fact) => ({ ...fact, kind: 'wanted' })),
      )
    })
  }

  /** Decides the claims on these files. Undecided claims are forwarded to the leader and to equal peers. */
  settle(files: readonly string[]): Promise<void> {
    const { ledger, goesUp } = this.#context
    return ledger.inShortTurns(files, async (file) => {
      let claims = await ledger.list('claim', file)
      // One attachment may justify another claim.
      for (let before = Infinity; claims.length > 0 && claims.length < before;) {
        before = claims.length
        claims = await this.#undecided(claims, file)
      }
      const passedOn = claims
        .filter(({ isPassedOn }) => !isPassedOn)
        .flatMap((claim): Fact[] => [
          { ...claim, isPassedOn: true },
          ...(goesUp(claim.path!) ? [{ ...claim, kind: 'owed' as const }] : []),
        ])
      return [...passedOn, ...(await this.#stuck(claims, file))]
    })
  }

  /** Marks the open claims that need an operator. Their files become wanted, in case a peer has granted them. */
  async #stuck(claims: readonly Fact[], file: string): Promise<Fact[]> {
    const { ledger, store, volume, goesUp } = this.#context
    // The leader decides the others, and reports them.
    const own = claims.filter(({ path }) => !goesUp(path!))
    const isHere = own.length > 0 && (await volume.size(file)) !== undefined
    const source = isHere ? (await ledger.list('attachment', file))[0]?.path : undefined
    const facts: Fact[] = []
    for (const { path = '', dueInMs } of own) {
      if (source === undefined && dueInMs !== 0) continue
      const wanted: Fact = { kind: 'wanted', file, path, isAhead: true }
      const known = ledger.open.get(ledger.nameOf(wanted))
      if (known?.loss === 'unattached' && known.source === source) continue
      if ((await store.read(path))?.data?.includes(file))
        facts.push({ ...wanted, ...known, loss: 'unattached', source })
    }
    return facts
  }

  /**
   * Remembers which references a read filter showed before they left an entry, since they may have moved to another.
   */
  async replaced(before: Entry, after: Entry | undefined): Promise<void> {
    const { ledger, shownIn } = this.#context
    const staying = new Set(filesIn(after?.data))
    if (filesIn(before.data).every((file) => staying.has(file))) return
    for (const file of (await shownIn(before)) ?? []) {
      if (staying.has(file)) continue
      const fact: Fact = { kind: 'attachment', file, path: before.path }
      await ledger.inTurn(async () => {
        const known = await ledger.get(fact)
        if (known) await ledger.save([{ wasShown: true, ...known }])
      })
      await this.settle([file])
    }
  }

  /**
   * Records that files are to be fetched, unless they are here.
   * @param asked the id of a follower that is asked too. Default: the node that sent the entry.
   */
  want(
    wanted: readonly (readonly [path: string, file: string])[],
    isAhead: boolean,
    asked?: string,
  ): Promise<void> {
    const { ledger, store } = this.#context
    return ledger.inShortTurns(wanted, async ([path, file]) => {
      const fact: Fact = { kind: 'wanted', file, path, isAhead }
      const known = ledger.open.get(ledger.nameOf(fact))
      if (known && (isAhead || !known.isAhead)) return []
      if ((await this.sizeAt(path, file)) !== undefined) return []
      const from = asked ?? (await store.placed(path))?.from ?? ''
      return [{ ...(known?.loss && known), from, ...fact }]
    })
  }

  /** Offers all files again if a leader is new, has lost data, or accepts other shared patterns. */
  async oweAll(leader: string, standing: string): Promise<void> {
    const { ledger, goesUp } = this.#context
    const name = `${RECORD.files}leader/${leader}`
    if ((await ledger.text(name)) === standing) return
    for (const kind of ['attachment', 'claim'] as const) {
      await ledger.walk(kind, (facts) =>
        ledger.save(
          facts.filter(({ path }) => goesUp(path!)).map((fact) => ({ ...fact, kind: 'owed' })),
        ),
      )
    }
    await ledger.saveText(name, standing)
  }

  async #undecided(claims: readonly Fact[], file: string): Promise<Fact[]> {
    const { ledger, volume } = this.#context
    const size = await volume.size(file)
    if (size === undefined) return [...claims]
    const open: Fact[] = []
    for (const claim of claims) {
      const path = claim.path!
      const proof =
        (await ledger.get({ kind: 'attachment', file, path })) ??
        (await this.#possession(claim as Bearer, file))
      const dropped: Fact[] = [claim, { ...claim, kind: 'owed' }]
      // Use the verified size, since the file on disk may be truncated.
      if (proof)
        await this.#save({ file, path, size: proof.size ?? size, by: claim.owner }, true, dropped)
      else open.push(claim)
    }
    return open
  }

  async #unattached(paths: readonly string[], file: string): Promise<string[]> {
    const found: string[] = []
    for (const path of paths)
      if (!(await this.#context.ledger.has({ kind: 'attachment', file, path }))) found.push(path)
    return found
  }

  /** Finds the record that gives the bearer access to a file: its own upload, or an attachment that it may read. */
  async #possession({ owner, reads, scopes }: Bearer, file: string): Promise<Fact | undefined> {
    const { ledger, isShown } = this.#context
    const upload = await ledger.get({ kind: 'upload', file, owner })
    if (upload) return upload
    for (const fact of await ledger.list('attachment', file)) {
      const isWithin = (globs: readonly string[]) => globs.some((glob) => matches(glob, fact.path!))
      if (isWithin(reads) && (await isShown(fact))) return fact
      if (!scopes?.some(({ within }) => isWithin(within!))) continue
      if (await isShown(fact, scopes)) return fact
      // Check this last, since a removal is recorded in the commit that removes the reference.
      const isRemoved = await ledger.has({ kind: 'removal', file, path: fact.path!, owner })
      if (isRemoved && (await isShown(fact))) return fact
    }
    return undefined
  }

  async #save(
    { by, ...at }: { file: string; path: string; size: number; by: string | undefined },
    isOwed: boolean,
    dropped: Fact[] = [],
  ) {
    const { ledger, goesUp, changed } = this.#context
    const facts: Fact[] = [{ kind: 'attachment', ...at, by }]
    if (isOwed && goesUp(at.path)) facts.push({ kind: 'owed', ...at })
    const wanted: Fact = { kind: 'wanted', ...at }
    const wasReported = ledger.open.get(ledger.nameOf(wanted))?.loss !== undefined
    await ledger.save(facts, [...dropped, wanted])
    if (wasReported) changed()
  }

  #claimsOf(
    { owner, reads, scopes, isTrusted }: Bearer,
    path: string,
    files: readonly string[],
  ): Fact[] {
    const { ledger, failed } = this.#context
    const room = Math.max(0, MAX_CLAIMS - ledger.claimsOf(owner))
    if (files.length > room)
      failed(
        new Error(
          `${MAX_CLAIMS} references of one writer lack their files; put those of '${path}' with that path`,
        ),
      )
    return files
      .slice(0, room)
      .map((file) => ({ kind: 'claim', file, path, owner, reads, scopes, isTrusted }))
  }
}

/** Lists the paths and globs by which the writer of a claim may have its file, for a node that knows no `scopes`. */
export async function sourcesOf(context: FileContext, claim: Fact): Promise<readonly string[]> {
  const { file, owner, reads = [], scopes } = claim
  if (scopes === undefined) return reads
  const current = await context.pathsWith(file, scopes)
  const removals = await context.ledger.list('removal', file)
  const left = removals.filter((each) => each.owner === owner).map(({ path }) => path!)
  return [...reads, ...[...left, ...current].slice(0, MAX_SOURCES)]
}

/**
 * Records the references that a user with a row-level permission removes from an entry, since the entry then no longer
 * proves that the user may read those files.
 */
function removalsOf(bearer: Bearer, before: Entry | undefined, files: readonly string[]): Fact[] {
  if (before === undefined || files.length === 0) return []
  const isReadable = queriesOf(bearer.scopes).some((one) => one.accepts(before, fieldsOf(before)))
  const at = { path: before.path, owner: bearer.owner }
  return isReadable ? files.map((file) => ({ kind: 'removal', file, ...at })) : []
}

function without(files: readonly string[], others: readonly string[]): string[] {
  const known = new Set(others)
  return files.filter((file) => !known.has(file))
}
