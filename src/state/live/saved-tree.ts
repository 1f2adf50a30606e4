import { pack, unpack } from '../../core/codec.ts'
import { type Bucket, HashTree, hashOfPath, type Summary } from '../../core/hash-tree.ts'

type SavedLeaf = [path: string, sum: number, characters: number]

/** The leaves are JSON, so that only those of the buckets that differ have to be parsed. */
type SavedBucket = [hash: number, sum: number, count: number, characters: number, leaves: string]

/** A bucket whose leaves are parsed when they are first needed. */
class LazyBucket implements Bucket {
  readonly hash: number
  sum: number
  characters: number
  /** Undefined once the leaves are parsed. */
  unparsed: string | undefined
  readonly #savedCount: number
  readonly #leaves = new Map<string, Summary>()

  constructor([hash, sum, count, characters, leaves]: SavedBucket) {
    this.hash = hash
    this.sum = sum
    this.#savedCount = count
    this.characters = characters
    this.unparsed = leaves
  }

  get count(): number {
    return this.unparsed === undefined ? this.#leaves.size : this.#savedCount
  }

  get leaves(): Map<string, Summary> {
    if (this.unparsed === undefined) return this.#leaves
    for (const [path, sum, characters] of JSON.parse(this.unparsed) as SavedLeaf[])
      this.#leaves.set(path, { hash: hashOfPath(path), sum, count: 1, characters })
    this.unparsed = undefined
    return this.#leaves
  }
}

export function packTree(tree: HashTree): Uint8Array {
  return pack(Array.from(tree.buckets, saveBucket))
}

export function unpackTree(bytes: Uint8Array): HashTree {
  return new HashTree((unpack(bytes) as SavedBucket[]).map((saved) => new LazyBucket(saved)))
}

function saveBucket(bucket: Bucket): SavedBucket {
  const { hash, sum, count, characters } = bucket
  const unparsed = bucket instanceof LazyBucket ? bucket.unparsed : undefined
  return [hash, sum, count, characters, unparsed ?? printLeaves(bucket)]
}

function printLeaves({ leaves }: Bucket): string {
  return JSON.stringify(
    Array.from(leaves, ([path, { sum, characters }]): SavedLeaf => [path, sum, characters]),
  )
}
