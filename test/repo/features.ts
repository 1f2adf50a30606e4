import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { read, root } from './sources.ts'

/** The folders of `src/features`. */
export const FEATURES = readdirSync(join(root, 'src/features'))

/** The features that a feature imports, and is deleted with. */
export const NEEDS: Record<string, readonly string[]> = {
  cluster: ['redis'],
  dashboard: ['status'],
  events: ['cluster'],
  metrics: ['status'],
  operator: ['status'],
  rollouts: ['status'],
}

/** Files that serve one feature alone, besides those that are named after it. */
const BELONGINGS: Record<string, string[]> = {
  dashboard: ['dashboard'],
  offline: ['sim/tills'],
  pivot: ['sim/replacement'],
  rollouts: ['sim/rollout.ts'],
}

/** The tag of tests of the whole product. */
const ALL = 'all-features'

/** The features that `without.test.ts` has deleted from this copy of the repository. */
const DELETED = process.env['DELETED_FEATURES']?.split(',') ?? []

/** The tags by which a test names the features that it needs beyond those of its folder. */
export const TAGS = [
  ...FEATURES.map((name) => ({ name })),
  ...DELETED.map((name) => ({ name, skip: true })),
  { name: ALL, ...(DELETED.length > 0 && { skip: true }) },
]

/** Tells a test of the core whether it can check a feature too. */
export function hasFeature(name: string): boolean {
  if (FEATURES.includes(name) || DELETED.includes(name)) return FEATURES.includes(name)
  throw new Error(`there is no feature '${name}'`)
}

/** Returns rows of a table or options for spreading, or nothing if their feature is deleted. */
export function ifFeature<const T extends unknown[][] | object>(name: string, part: T): T {
  return hasFeature(name) ? part : ([] as object as T)
}

/** The folders and files that are deleted with a feature. */
export function pathsOf(name: string): string[] {
  const named = [`src/features/${name}`, `src/${name}.ts`, `sim/${name}`, `test/${name}`]
  return [...named, ...(BELONGINGS[name] ?? [])]
}

/** The feature that a file belongs to, if any. */
export function featureOf(file: string): string | undefined {
  return FEATURES.find((name) => pathsOf(name).some((path) => `${file}/`.startsWith(`${path}/`)))
}

/** The features with all that they need, sorted. */
export function withNeeds(names: readonly string[]): string[] {
  const found = new Set(names.includes(ALL) ? FEATURES : names)
  for (const name of found) for (const needed of NEEDS[name] ?? []) found.add(needed)
  return [...found].sort()
}

/**
 * The sets of features that a test file declares. The first is for the whole file, by its folder and `@module-tag`.
 * The others add what single tests or rows declare.
 */
export function declaredBy(file: string): [string[], ...string[][]] {
  const found = (pattern: RegExp) => Array.from(read(file).matchAll(pattern), ([, part]) => part!)
  const whole = [featureOf(file) ?? [], found(/@module-tag ([\w-]+)/g)].flat()
  const parts = [/\btags: \[([^\]]*)\]/g, /\b(?:has|if)Feature\(\s*('\w+')/g]
    .flatMap(found)
    .map((list) => list.match(/[\w-]+/g) ?? [])
    .filter((names) => names.every((name) => TAGS.some((tag) => tag.name === name)))
  return [withNeeds(whole), ...parts.map((names) => withNeeds([...whole, ...names]))]
}
