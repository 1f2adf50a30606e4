import { EVERYTHING } from '../../core/path.ts'
import { APP_PATH } from '../../core/rollout.ts'
import type { Principal } from './access.ts'

/** Replaces a path that the caller may not read. */
const HIDDEN = '(hidden)'

/** Members of the status that list paths. */
const PATH_LISTS: ReadonlySet<string> = new Set(['damaged', 'named', 'paths'])

/** Members beside `path` that repeat a part of it, or describe its data. */
const DETAILS: ReadonlySet<string> = new Set(['path', 'below', 'members', 'reason', 'why'])

/**
 * Hides the paths in a status that the principal may not read; counts and shape stay. Paths are found by the names of
 * members, so the status of a feature is covered too.
 */
export function redactedStatus<T>(status: T, principal: Principal): T {
  if (principal.may('read', EVERYTHING)) return status
  const isHidden = (path: unknown) => typeof path === 'string' && !principal.may('read', path)
  const text = JSON.stringify(status, function (this: { path?: unknown }, name, value: unknown) {
    if (value !== undefined && DETAILS.has(name) && isHidden(this.path)) {
      return Array.isArray(value) ? value.map(() => HIDDEN) : HIDDEN
    }
    if (!PATH_LISTS.has(name) || !Array.isArray(value)) return value
    return value.map((path: unknown) => (isHidden(path) ? HIDDEN : path))
  })
  return JSON.parse(text) as T
}

/** The label `path` of a built-in metric, in the text format of Prometheus. */
const PATH_LABEL = /(?<=^skerry_\w+\{path=)"(?:[^"\\]|\\.)*"/gm

/** Numbers the paths in metrics that the principal may not read, so that their series stay distinct. */
export function redactedMetrics(metrics: string, principal: Principal): string {
  if (principal.may('read', EVERYTHING)) return metrics
  const numbers = new Map<string, number>()
  return metrics.replace(PATH_LABEL, (label) => {
    const path = JSON.parse(label) as string
    if (path === APP_PATH || principal.may('read', path)) return label
    if (!numbers.has(path)) numbers.set(path, numbers.size + 1)
    return `"(hidden ${numbers.get(path)})"`
  })
}
