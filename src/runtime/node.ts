import { skerryError } from '../core/errors.ts'

const OLDEST_NODE = 26

/**
 * Refuses an older Node, and Bun, whose imitations of Node's SQLite, sockets and `ws` are not what a node's durability
 * is tested with.
 * @throws SKERRY_RUNTIME_UNSUPPORTED
 */
export function assertRunsOnNode(): void {
  if ('bun' in process.versions) throw skerryError('RUNTIME_UNSUPPORTED', 'Bun')
  if (Number.parseInt(process.versions.node) < OLDEST_NODE)
    throw skerryError('RUNTIME_UNSUPPORTED', `Node.js ${process.versions.node}`)
}
