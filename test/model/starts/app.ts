/** The app that the programs play: its lists, entries, roles, schema and action. */
import { z } from 'zod'
import { type Action, defineModel, type FileReference, type KeptList } from '../../../src/client.ts'
import type { TokenFile } from '../../../src/server/tokens/schema.ts'
import type { Random } from '../../../src/sim/random.ts'

/** Kept, with stored indexes. The folders are called shelves. */
export const ITEMS = 'items/*/*'
/** Kept as far as they are open. */
export const JOBS = 'jobs/*'
/** Kept by name, for some teams. */
export const NOTES = 'notes/*/*'
/** Never kept. The device has those that it has read. */
export const MEMOS = 'memos/*'
/** A tab that shows the last value here has got all earlier saves of the other tabs. */
export const MARK = 'marks/last'

export const SHELVES = [...'abcdefghijkl'].map((shelf) => `items/${shelf}`)
export const TEAMS = ['notes/red', 'notes/blue']
export const KINDS = ['tea', 'cup', 'pot', 'tin']
export const WORDS = ['amber', 'birch', 'cedar', 'delta', 'ember', 'fjord', 'grove', 'heath']
export const TAGS = ['new', 'sale', 'gift', 'bulk', 'rare']
export const CODES = 900
export const PRICES = 120

export const KEEP: (string | KeptList)[] = [
  { glob: ITEMS, readable: true, index: ['code', 'price', 'name', 'tags', '$created'] },
  { glob: JOBS, where: { open: true } },
  'marks/*',
]

/** The entries of all lists have this shape. */
export type Data = {
  code: string
  name: string
  price?: number
  stock: number
  kind: string
  tags: string[]
  owner: string
  open: boolean
  /** Unique, so that a copy can be found on the disk. */
  text: string
  /** Only the node writes it, since a role hides it. */
  cost?: number
  photo?: FileReference
}

export const model = defineModel<unknown>({
  [ITEMS]: { schema: z.looseObject({ code: z.string(), price: z.number().optional() }) },
  [JOBS]: {},
  [NOTES]: {},
  [MEMOS]: {},
  'marks/*': {},
})

export function drawData(random: Random): Data {
  return {
    code: `c${random.below(CODES)}`,
    name: `${random.pick(WORDS)} ${random.below(60)}`,
    ...(random.chance(0.97) && { price: random.below(PRICES) }),
    stock: random.below(30),
    kind: random.pick(KINDS),
    tags: TAGS.filter(() => random.chance(0.12)),
    owner: random.chance(0.8) ? 'ada' : 'bob',
    open: random.chance(0.7),
    text: `text ${random.below(2 ** 32)}`.padEnd(220, '.'),
  }
}

/** Draws a merge patch. Extreme values move the entry to the first page of some order. */
export function drawPatch(random: Random): Record<string, unknown> {
  const { code, name, stock, kind, tags, owner, open } = drawData(random)
  const price = random.pick([null, 0, PRICES, random.below(PRICES)])
  const renamed = { name: random.pick([name, 'aaa 1', 'zzz 1']) }
  return random.pick([
    ...[{ price }, { price, kind }, renamed, { code }, { stock }, { tags }],
    { owner, open },
    { open: false },
  ])
}

export function folderAt(path: string): string {
  return path.slice(0, path.lastIndexOf('/'))
}

export const ROLES = ['all', 'narrow', 'own', 'hide'] as const
export type Role = (typeof ROLES)[number]

const NARROW = [...SHELVES.slice(0, 8), TEAMS[0]!, 'jobs', 'marks']

/** False if the role may read nothing of the folder. */
export function mayRead(role: Role, folder: string): boolean {
  return role !== 'narrow' || NARROW.includes(folder)
}

export function isConditional(role: Role): boolean {
  return role === 'own' || role === 'hide'
}

export function listPermissions(role: Role): NonNullable<TokenFile['roles']>[string] {
  const paths = [ITEMS, JOBS, NOTES, MEMOS]
  const reads = {
    all: { paths },
    narrow: { paths: NARROW.map((folder) => `${folder}/*`) },
    own: { paths, where: { owner: '{sub}' } },
    hide: { paths, hide: ['cost'] },
  }
  return [
    { verbs: ['read'], ...reads[role] },
    { verbs: ['read'], paths: ['marks/*'] },
    { verbs: ['write', 'delete'] },
  ]
}

export interface Sale {
  readonly path: string
  /** A kind whose entries on that shelf the action counts. */
  readonly kind?: string
}

export interface Sold {
  readonly stock: number
  readonly cheapest: string[]
  readonly count?: number
}

export const SELL = 'sell/*'

/** Its result shows what each kind of read has found. */
export const sell: Action<Sale, unknown, Sale, Sold> = {
  async run(read, { path, kind }, { refuse }) {
    const shelf = `${folderAt(path)}/*`
    const { data } = (await read.get<Data>(path)) ?? refuse('there is no such item')
    const cheapest = await read.list(shelf, { orderBy: 'price', limit: 3 })
    const total = kind === undefined ? undefined : await read.count(shelf, { where: { kind } })
    return {
      writes: [{ op: 'add', path, data: { stock: -1 } }],
      result: {
        stock: data.stock,
        cheapest: cheapest.map((entry) => entry.path),
        ...(total && { count: total.count }),
      },
    }
  },
}
