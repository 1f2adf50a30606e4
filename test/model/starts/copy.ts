/** The model of a device: the node's entries at the last catch-up, with the device's later writes on top. */
import { isDeepStrictEqual } from 'node:util'
import type { FileReference } from '../../../src/client.ts'
import { type Data, folderAt, isConditional, mayRead, type Role, SHELVES } from './app.ts'
import type { Change } from './office.ts'
import { isWithin, type Row } from './queries.ts'

/** What the device must have done with its files after a catch-up. */
export interface FileDuties {
  /** It had them, and an unchanged entry still refers to each. */
  readonly kept: FileReference[]
  readonly fetched: FileReference[]
  readonly removed: FileReference[]
}

export class Copy {
  rows = new Map<string, Row>()
  /** The user's role at the last catch-up. */
  role: Role = 'all'
  /** The folders of `sync.keep`. */
  readonly teams = new Set<string>()
  /** Those of them that have caught up since. */
  readonly syncedTeams = new Set<string>()
  /** The paths that the device has written since the last catch-up. */
  readonly written = new Set<string>()
  /** Those of them that the guess of a call has changed. */
  readonly guessed = new Set<string>()
  /** The paths at which the node has a change that the device has not seen. */
  readonly outdated = new Set<string>()
  /** The paths at which a connection may have brought a change by now. */
  readonly changing = new Set<string>()
  /** The paths of own writes outside the kept lists. The device may keep or drop those entries. */
  readonly optional = new Set<string>()
  /** The photos that the device has, by the path that referred to each at the last catch-up. */
  photos = new Map<string, FileReference>()
  /** The photos that it may have, by their hash. */
  #possiblePhotos = new Map<string, FileReference>()
  #lastCreated = 0n

  /** The folders of which the device has all entries, or all open ones. */
  get folders(): string[] {
    return [...SHELVES, 'jobs', ...this.syncedTeams].filter((each) => mayRead(this.role, each))
  }

  /** True if a kept list has this entry. */
  isListed({ path, data }: Row): boolean {
    const folder = folderAt(path)
    return folder === 'jobs'
      ? data.open
      : folder.startsWith('items/') || this.syncedTeams.has(folder)
  }

  /** Applies a write of the device, and returns the paths that it changes. */
  write({ op, path, data }: Change): string[] {
    const { rows } = this
    const paths = path.includes('*')
      ? [...rows.keys()].filter((each) => isWithin(path, each))
      : [path]
    for (const each of paths) this.written.add(each)
    const before = rows.get(path)
    if (op === 'delete') for (const each of paths) rows.delete(each)
    else if (op === 'set')
      rows.set(path, { path, created: before?.created ?? ++this.#lastCreated, data: data as Data })
    else {
      const added = op === 'add' && { stock: before!.data.stock + (data as Data).stock }
      const fields = Object.entries({ ...before!.data, ...data, ...added })
      const merged = Object.fromEntries(fields.filter(([, value]) => value !== null))
      rows.set(path, { ...before!, data: merged as Data })
    }
    return paths
  }

  /**
   * Takes what the user may read at the node.
   * @param isNewConnection true if the device has connected since the last time
   */
  catchUp(readable: ReadonlyMap<string, Row>, role: Role, isNewConnection: boolean): void {
    if (role !== this.role)
      for (const path of [...this.rows.keys(), ...readable.keys()])
        if (!isDeepStrictEqual(this.rows.get(path), readable.get(path))) this.changing.add(path)
    this.role = role
    for (const team of this.teams) this.syncedTeams.add(team)
    const rows = new Map([...readable].filter(([, row]) => this.isListed(row)))
    for (const [path, row] of this.rows) {
      const folder = folderAt(path)
      const isCached =
        folder === 'memos' || (folder.startsWith('notes/') && !this.teams.has(folder))
      // An entry that was only read stays as it is, unless a permission makes the device ask again.
      const now = isNewConnection && isConditional(role) ? readable.get(path) : row
      if (isCached && now && mayRead(role, folder)) rows.set(path, now)
    }
    for (const path of this.written)
      if (!rows.has(path) && (path.startsWith('jobs/') || !mayRead(role, folderAt(path))))
        this.optional.add(path)
    for (const path of this.optional)
      if (rows.has(path) || (path.startsWith('items/') && mayRead(role, folderAt(path))))
        this.optional.delete(path)
    for (const { created } of rows.values())
      if (created > this.#lastCreated) this.#lastCreated = created
    this.rows = rows
  }

  /** Ends a catch-up, once all tabs show its result. */
  settle(readable: ReadonlyMap<string, Row>): FileDuties {
    const duties = this.#followPhotos()
    for (const paths of [this.written, this.guessed, this.outdated, this.changing]) paths.clear()
    for (const [path, row] of this.rows)
      if (!this.isListed(row) && !isDeepStrictEqual(row, readable.get(path)))
        this.outdated.add(path)
    return duties
  }

  #followPhotos(): FileDuties {
    const referring = [...this.rows.values()].filter(({ data }) => data.photo)
    const hashesAt = (rows: readonly Row[]) => new Set(rows.map(({ data }) => data.photo!.$file))
    const steady = referring.filter(
      ({ path, data }) =>
        this.photos.get(path)?.$file === data.photo!.$file && !this.changing.has(path),
    )
    const listed = referring.filter((row) => this.isListed(row))
    const had = hashesAt([...steady, ...listed])
    const needed = hashesAt(referring)
    for (const [path, { $file }] of this.photos) if (this.optional.has(path)) needed.add($file)
    const removed = [...this.#possiblePhotos.values()].filter(({ $file }) => !needed.has($file))
    const photos = (rows: readonly Row[]) => rows.map(({ data }) => data.photo!)
    this.#possiblePhotos = new Map(photos(referring).map((photo) => [photo.$file, photo]))
    this.photos = new Map(
      referring.flatMap(({ path, data }) =>
        had.has(data.photo!.$file) ? [[path, data.photo!]] : [],
      ),
    )
    return { kept: photos(steady), fetched: photos(listed), removed }
  }
}
