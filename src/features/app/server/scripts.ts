// The two scripts that the node adds to an app. Their sources are in `../browser`.

import { APP_WORKER } from '#programs'
import { RESERVED_NAMES } from '../../../core/path.ts'

export { APP_REGISTER as REGISTER_SCRIPT } from '#programs'

export const REGISTER_PATH = '_skerry/register.js'
export const WORKER_PATH = '_skerry/worker.js'

/**
 * Matches the paths that may be routes of a single-page app. Excludes the node's own paths, and paths that begin with
 * `_`. A route has at most 16 segments, since the node keeps a copy of the page for each depth.
 */
export const APP_ROUTE = new RegExp(
  `^(?!_|(${[...RESERVED_NAMES].join('|')})(/|$))[^/]*(/[^/]*){0,15}$`,
)

export function workerScript(
  release: string,
  hashes: readonly (readonly [string, string])[],
  hasFallback: boolean,
): string {
  const route = hasFallback ? String(APP_ROUTE) : 'undefined'
  return `const RELEASE = '${release}'
const FILES = new Map(${JSON.stringify(hashes)})
const ROUTE = ${route}
const REGISTER_PATH = '${REGISTER_PATH}'
${APP_WORKER}`
}
