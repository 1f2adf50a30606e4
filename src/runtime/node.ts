import { skerryError } from '../core/errors.ts'

/**
 * Refuses Bun, whose imitations of Node's SQLite, sockets and `ws` are not what a node's durability is tested with.
 * @throws SKERRY_RUNTIME_UNSUPPORTED
 */
export function assertRunsOnNode(): void {
  if ('bun' in process.versions) throw skerryError('RUNTIME_UNSUPPORTED', 'Bun')
}
