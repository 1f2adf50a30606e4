import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { importGraph, packageFile, root } from './sources.ts'

const FEATURES = readdirSync(join(root, 'src/features'))
/** All that plugs into a node. */
const PARTS = ['cluster', 'events', ...FEATURES]

/** The features that a feature may import. */
const NEEDS: Record<string, readonly string[]> = {
  dashboard: ['status'],
  rollouts: ['status'],
}

/**
 * Which folder may import which: the arrows of ARCHITECTURE.md. A `door` is a file directly in
 * `src/`, what users of the package import.
 */
const arrows: Record<string, readonly string[]> = {
  core: [],
  runtime: ['core'],
  store: ['runtime', 'core'],
  state: ['store', 'core'],
  sync: ['state', 'store', 'core'],
  server: ['sync', 'state', 'store', 'runtime', 'core'],
  cluster: ['postgres', 'sync', 'state', 'store', 'runtime', 'core'],
  events: ['cluster', 'sync', 'state', 'store', 'runtime', 'core'],
  assembly: ['server', 'sync', 'state', 'store', 'runtime', 'core'],
  client: ['core'],
  // Virtual time and the suites that every adapter of a port passes: what `skerry/testing` ships.
  testing: ['client', 'cluster', 'core'],
  // Whole nodes with their users, for the tests of an app.
  harness: ['testing', 'accounts', 'assembly', 'server', 'client', 'state', 'core'],
  door: [
    'harness',
    'testing',
    'assembly',
    'server',
    'client',
    'sync',
    'state',
    'store',
    'core',
    ...PARTS,
  ],
  // The commands stand above all that they use. `startup.long.test.ts` holds that each loads only what it needs.
  cli: ['sim', 'testing', 'door', 'assembly', 'server', 'store', 'runtime', 'core', ...PARTS],
  sim: ['testing', 'client', 'sync', 'state', 'store', 'core', ...PARTS],
  examples: ['door'],
  // The web page. Of the doors it imports only that of clients, see below. It shares the verdict on a
  // fleet with the command line, and the journal's format and search terms with its server side.
  'src/dashboard': [
    'door',
    'core',
    'status',
    'dashboard',
    'rollouts',
    'webhooks',
    'tasks',
    'users',
    'accounts',
  ],
}

for (const name of FEATURES)
  arrows[name] = [...(NEEDS[name] ?? []), 'sync', 'state', 'store', 'core']

/** Single files that may import more than their folder. */
const exceptions: Record<string, readonly string[]> = {
  // The list of all parts of a node.
  'src/assembly/plugins.ts': PARTS,
  // It gives its client a platform that keeps all digits, which the package does not export.
  'src/cli/data/watch.ts': ['client'],
}

/** `src/core/path.ts` → `core`, `src/index.ts` → `door`, `src/features/app/plugin.ts` → `app`. */
function folderOf(path: string): string {
  // Its server side is a feature of the same name.
  if (path.startsWith('src/dashboard/')) return 'src/dashboard'
  const [top = '', second = '', ...rest] = path.replace('src/features', 'src').split('/')
  if (top !== 'src') return top
  return rest.length > 0 ? second : 'door'
}

/** The parts of a feature that plug it into a node or the client may import those. */
function plugsInto(path: string): readonly string[] {
  if (/^src\/features\/\w+\/client\//.test(path)) return ['client']
  return /^src\/(features\/\w+|cluster|events)\/(server\/|metrics\/|plugin\.ts)/.test(path)
    ? ['server', 'runtime']
    : []
}

const graph = importGraph()

test('every folder of the sources has its arrows', () => {
  const folders = new Set([...graph.keys()].map(folderOf))
  const unruled = [...folders].filter((name) => !['test', 'bench'].includes(name))
  expect(Object.keys(arrows)).toEqual(expect.arrayContaining(unruled))
})

test('a file imports only along the arrows', () => {
  const violations: string[] = []
  for (const [path, imports] of graph) {
    const folder = folderOf(path)
    const allowed = arrows[folder]
    if (allowed === undefined || path.endsWith('.test.ts')) continue
    for (const target of imports.files) {
      const reached = folderOf(target)
      if (reached === folder || allowed.includes(reached)) continue
      if (exceptions[path]?.includes(reached) || plugsInto(path).includes(reached)) continue
      violations.push(`${path} imports ${target}: no arrow from ${folder} to ${reached}`)
    }
  }
  expect(violations).toEqual([])
})

test('the dashboard reaches a node only as its clients do', () => {
  const doors = [...graph]
    .filter(([path]) => path.startsWith('src/dashboard/'))
    .flatMap(([, { files }]) => files.filter((target) => folderOf(target) === 'door'))
  expect(new Set(doors)).toEqual(new Set(['src/client.ts']))
})

test('other source files import core/merge only through merge.ts, and its rule folder imports no other merge code', () => {
  const folder = 'src/core/merge/'
  const mayImport = (path: string, target: string): boolean => {
    if (!path.startsWith('src/') || !target.startsWith(folder)) return true
    if (path.startsWith(`${folder}rule/`)) return target.startsWith(`${folder}rule/`)
    // The client loads the rule of migrations without the encoding of merge metadata.
    if (path.startsWith('src/client/')) return target === `${folder}migration/translation.ts`
    return path.startsWith(folder) || target === `${folder}merge.ts`
  }
  const strays = [...graph].flatMap(([path, { files }]) =>
    files.flatMap((target) => (mayImport(path, target) ? [] : `${path} imports ${target}`)),
  )
  expect(strays).toEqual([])
})

test('what is published imports only packages it depends on', () => {
  const { dependencies, optionalDependencies, peerDependencies } = packageFile()
  const missing: string[] = []
  for (const [path, { packages }] of graph) {
    if (!path.startsWith('src/') || path.startsWith('src/dashboard/')) continue
    for (const name of packages) {
      const [scope, second] = name.split('/')
      const dependency = name.startsWith('@') ? `${scope}/${second}` : (scope ?? '')
      if (/^(node:|#)/.test(name) || dependency in dependencies) continue
      if (dependency in optionalDependencies || dependency in peerDependencies) continue
      // The build bundles these.
      if (['countries-list', 'jsonc-parser'].includes(dependency)) continue
      missing.push(`${path} imports ${name}, which is not in "dependencies"`)
    }
  }
  expect(missing).toEqual([])
})
