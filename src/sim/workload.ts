import type { Write } from '../store/store.ts'
import type { Cluster } from './cluster.ts'
import type { Node } from './node.ts'
import type { Random } from './random.ts'

export interface WorkloadOptions {
  /**
   * The number of distinct users, and of posts per user, that the workload writes. Fewer cause more
   * conflicts.
   */
  readonly paths: number
  /** The mean time between two requests to the whole cluster, in milliseconds. */
  readonly meanPauseMs: number
}

/** The maximum number of paths deleted in one request. */
const MAX_DELETED = 50

/** The globs for which the random workload deletes all matching entries at once. */
export const GLOBS = ['users/*', 'users/*/posts/*', 'log/*'] as const

/** Sends random requests to all nodes: writes, edits, appends to a list, deletes, deletes by glob and reads. */
export class Workload {
  readonly #cluster: Cluster
  readonly #options: WorkloadOptions
  readonly #random: Random
  #number = 0
  #running = false

  constructor(cluster: Cluster, options: WorkloadOptions) {
    this.#cluster = cluster
    this.#options = options
    this.#random = cluster.world.random.fork()
  }

  start(): void {
    this.#running = true
    this.#next()
  }

  stop(): void {
    this.#running = false
  }

  #next(): void {
    const pauseMs = -Math.log(1 - this.#random.next()) * this.#options.meanPauseMs
    this.#cluster.world.at(pauseMs, '', () => {
      if (!this.#running) return
      const node = this.#random.pick(this.#cluster.nodes)
      if (node.serving) this.#request(node)
      this.#next()
    })
  }

  #request(node: Node): void {
    const kind = this.#random.below(20)
    const path = this.#path()
    if (kind < 7) node.write([this.#set(path)])
    else if (kind < 10) node.write([this.#edit(path)])
    else if (kind < 13) node.write([{ path, decide: () => null }])
    else if (kind < 15) node.write([this.#push()])
    else if (kind < 16) node.write([this.#set(path), this.#edit(this.#path()), this.#edit(path)])
    else if (kind < 17) this.#deleteGlob(node)
    else node.read(path)
  }

  #path(): string {
    const { paths } = this.#options
    const user = this.#random.below(paths)
    const kind = this.#random.below(8)
    if (kind === 0) return this.#random.chance(0.5) ? 'settings' : 'drafts/1'
    if (kind < 3) return `users/${user}/posts/${this.#random.below(paths)}`
    return `users/${user}`
  }

  #set(path: string): Write {
    const data = `{"n":${this.#number++}}`
    return { path, decide: () => data }
  }

  #edit(path: string): Write {
    const n = this.#number++
    return {
      path,
      decide: (stored) => (stored ? `{"n":${n},"of":${stored.data!.length}}` : undefined),
    }
  }

  #push(): Write {
    // Push equal data each time, since a value that travels in parts is named by its hash.
    return { path: (timestamp) => `log/${timestamp.toString(16)}`, decide: () => '{"door":"open"}' }
  }

  #deleteGlob(node: Node): void {
    const glob = this.#random.pick(GLOBS)
    const way = this.#random.pick(['whole', 'whole', 'expanded', 'some'])
    if (way === 'whole') return node.deleteAll(glob)
    const { generation } = node.store
    node.list(glob, ({ entries, seq }) => {
      if (!node.serving || entries.length === 0) return
      const deletes = entries.map(({ path }) => ({ path, decide: () => null }))
      if (way === 'some') return node.write(deletes.slice(0, MAX_DELETED))
      const expansion = { glob, seq, generation, count: entries.length, characters: 0 }
      node.write([...deletes.map((write) => ({ ...write, expansion })), this.#push()])
    })
  }
}
