/** The node, and the changes that other users make there. */
import { expect } from 'vitest'
import type { Client, FileReference } from '../../../src/client.ts'
import { MAX_BATCH_WRITES } from '../../../src/core/protocol/requests.ts'
import type { Server } from '../../../src/index.ts'
import type { TokenFile } from '../../../src/server/tokens/schema.ts'
import type { Random } from '../../../src/sim/random.ts'
import { connected } from '../../client/connected.ts'
import { officeWith, tokenOf } from '../../features/users/fleet.ts'
import {
  type Data,
  drawData,
  drawPatch,
  folderAt,
  ITEMS,
  JOBS,
  listPermissions,
  mayRead,
  MEMOS,
  NOTES,
  type Role,
  SELL,
  sell,
  SHELVES,
  TEAMS,
} from './app.ts'
import type { Row } from './queries.ts'

export const TOKEN = tokenOf('ada')

export type Change = { readonly path: string } & (
  | { readonly op: 'set' | 'patch' | 'add'; readonly data: object }
  | { readonly op: 'delete'; readonly data?: undefined }
)

function makeTokenFile(role: Role): TokenFile {
  return {
    roles: { [role]: listPermissions(role) },
    tokens: [{ name: 'ada', token: TOKEN, roles: [role] }],
  }
}

export class Office {
  readonly node: Server
  /** A client of the device's user that stores nothing, and so gets the node's own answers. */
  readonly witness: Client
  role: Role = 'all'
  /** Each path that has had an entry. */
  readonly paths: string[] = []
  readonly #random: Random
  readonly #changeTokens: (file: TokenFile) => Promise<void>
  #photos = 0

  constructor(random: Random, node: Server, changeTokens: (file: TokenFile) => Promise<void>) {
    this.#random = random
    this.node = node
    this.#changeTokens = changeTokens
    this.witness = connected(node.url, { token: TOKEN })
  }

  static async open(random: Random, shelfSize: number): Promise<Office> {
    const started = await officeWith(makeTokenFile('all'), { actions: { [SELL]: sell } })
    const office = new Office(random, started.office, started.change)
    const fill = (folder: string, length: number) =>
      Array.from({ length }, () => office.#drawCreation(folder))
    const changes = [
      ...SHELVES.flatMap((shelf) => fill(shelf, shelfSize)),
      ...TEAMS.flatMap((team) => fill(team, 12)),
      ...fill('jobs', 30),
      ...fill('memos', 12),
    ]
    const withPhoto = async (folder: string, photo?: FileReference): Promise<Change> => {
      const { path, data } = office.#drawCreation(folder)
      return { op: 'set', path, data: { ...data, photo: photo ?? (await office.#addPhoto()) } }
    }
    for (const folder of [...SHELVES.slice(6, 10), 'jobs', 'jobs', ...TEAMS]) {
      const change = await withPhoto(folder)
      changes.push(change)
      if (random.chance(0.7)) changes.push(await withPhoto('memos', (change.data as Data).photo))
    }
    await office.apply(changes)
    return office
  }

  /** Returns a path that has never had an entry. */
  namePath(folder: string): string {
    const path = `${folder}/${this.paths.length}`
    this.paths.push(path)
    return path
  }

  #drawCreation(folder: string): Change {
    const data = { ...drawData(this.#random), cost: this.#random.below(50) }
    return { op: 'set', path: this.namePath(folder), data }
  }

  #addPhoto(): Promise<FileReference> {
    return this.node.putFile(new Blob([`photo ${this.#photos++}`]))
  }

  /**
   * Draws changes in these folders, at most one for each path.
   * @param favourites paths that get more than their share
   */
  async drawChanges(folders: readonly string[], favourites: readonly string[]): Promise<Change[]> {
    const random = this.#random
    const shelf = random.pick(SHELVES)
    const size = random.pick([1, 1, 3, 3, 8, 8, 20, 'many', 'shelf'] as const)
    if (size === 'shelf') {
      const rows = await this.node.state.list(`${shelf}/*`)
      if (rows.length < 30) return Array.from({ length: 45 }, () => this.#drawCreation(shelf))
      return rows.map(({ path }) => ({ op: 'delete', path }))
    }
    const changes = new Map<string, Change>()
    // So many edits make a save give up a stored index.
    for (let left = size === 'many' ? 220 : size; left > 0; left--) {
      const path = random.pick(
        random.chance(0.4) && favourites.length > 0 ? favourites : this.paths,
      )
      if (!folders.includes(folderAt(path))) continue
      const change = await this.#drawChange(path, size === 'many')
      changes.set(change.path, change)
    }
    return [...changes.values()]
  }

  async #drawChange(path: string, isBulk: boolean): Promise<Change> {
    const random = this.#random
    const stored = await this.node.state.get<Data>(path)
    if (stored === null) return { op: 'set', path, data: drawData(random) }
    if (isBulk) return { op: 'patch', path, data: { price: random.below(100) } }
    const choice = random.next()
    if (choice < 0.2) return { op: 'delete', path }
    if (choice < 0.35) return this.#drawCreation(folderAt(path))
    if (choice < 0.45) return { op: 'add', path, data: { stock: 2 } }
    if (choice < 0.55) return { op: 'patch', path, data: { owner: 'bob' } }
    if (choice < 0.65 && path.startsWith('items/'))
      return { op: 'patch', path, data: { photo: await this.#addPhoto() } }
    return { op: 'patch', path, data: drawPatch(random) }
  }

  async apply(changes: readonly Change[]): Promise<void> {
    for (let at = 0; at < changes.length; at += MAX_BATCH_WRITES)
      await this.node.state.batch(changes.slice(at, at + MAX_BATCH_WRITES))
  }

  async grant(role: Role): Promise<void> {
    this.role = role
    await this.#changeTokens(makeTokenFile(role))
    const { sync } = this.witness
    await expect.poll(() => sync.state.online && sync.state.roles).toEqual([role])
  }

  /** Reads all that the user may read. */
  async readAll(): Promise<Map<string, Row>> {
    const globs = [ITEMS, JOBS, NOTES, ...(mayRead(this.role, 'memos') ? [MEMOS] : [])]
    const lists = await Promise.all(
      globs.map((glob) => this.witness.list<Data>(glob, { readable: true })),
    )
    return new Map(lists.flat().map(({ path, created, data }) => [path, { path, created, data }]))
  }
}
