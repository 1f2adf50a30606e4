import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { importGraph, read, root } from './sources.ts'

const graph = importGraph()

test('every relative import names a file that is there', () => {
  const missing: string[] = []
  for (const [path, { files }] of graph) {
    for (const target of files) {
      if (!existsSync(join(root, target))) missing.push(`${path} imports ${target}`)
    }
  }
  expect(missing).toEqual([])
})

test('no file imports itself by a detour', () => {
  expect(cyclesIn(new Map([...graph].map(([path, { files }]) => [path, files])))).toEqual([])
})

/** Ways that lead from something back to itself. */
function cyclesIn(imports: ReadonlyMap<string, Iterable<string>>): string[] {
  const cycles: string[] = []
  const done = new Set<string>()
  const visit = (name: string, trail: readonly string[]): void => {
    const at = trail.indexOf(name)
    if (at >= 0) cycles.push([...trail.slice(at), name].join(' → '))
    if (at >= 0 || done.has(name)) return
    for (const target of imports.get(name) ?? []) visit(target, [...trail, name])
    done.add(name)
  }
  for (const name of imports.keys()) visit(name, [])
  return cycles
}

test('folders import each other in one direction, also by way of the files beside them', () => {
  const imports = new Map<string, Set<string>>()
  for (const [path, { files }] of graph) {
    if (!path.startsWith('src/')) continue
    const from = folderOrFile(path)
    const targets = imports.get(from) ?? new Set()
    imports.set(from, targets)
    for (const to of files.map(folderOrFile)) if (to !== from) targets.add(to)
  }
  expect([...imports.keys()].filter((name) => !name.includes('.')).length).toBeGreaterThan(50)
  expect(cyclesIn(imports)).toEqual([])
})

/** `src/store/feed/changelog.ts` → `src/store/feed`, and `src/store/store.ts` as it is. */
function folderOrFile(path: string): string {
  // Some folders of retention lie below the link, and others above it.
  const mechanism = /^src\/sync\/retention\/[^/]+/.exec(path)?.[0]
  if (mechanism !== undefined) return mechanism
  return /^src\/(?:features\/|(?!features\/))[^/]+\/[^/]+(?=\/)/.exec(path)?.[0] ?? path
}

test('walks through ARCHITECTURE.md follow the imports down, and never turn back', () => {
  const sections = read('ARCHITECTURE.md').split(/^## /m)
  const names = [
    'An offline write',
    'A write',
    "An action's call",
    'A link',
    'A first sync',
    'A restore and its recovery',
    'A subscription',
    'Distributed work',
    'An event',
  ]
  for (const name of names) {
    const text = sections.find((section) => section.startsWith(name)) ?? ''
    const walk = Array.from(text.matchAll(/`([\w-]+\/[\w/-]+\.ts)`/g), ([, file]) => `src/${file}`)
    expect(walk.length, name).toBeGreaterThan(1)
    expect(walk.filter((file) => !graph.has(file))).toEqual([])
    const unled = walk.filter((file, at) => {
      return at > 0 && !walk.slice(0, at).some((above) => graph.get(above)!.files.includes(file))
    })
    expect(unled, `${name}: no file named before imports these`).toEqual([])
    const back = walk.flatMap((file, at) => {
      const below = reachedFrom([file])
      return walk.slice(0, at).flatMap((above) => (below.has(above) ? `${file} → ${above}` : []))
    })
    expect(back, name).toEqual([])
  }
})

/** The files, and all that they import by any detour. */
function reachedFrom(files: readonly string[]): Set<string> {
  const reached = new Set(files)
  for (const path of reached) graph.get(path)?.files.forEach((file) => reached.add(file))
  return reached
}

test('every file is reached from a door, a command or a test', () => {
  const reached = reachedFrom([...graph.keys()].filter(isEntry))
  const orphans = [...graph.keys()].filter((path) => !reached.has(path))
  expect(orphans).toEqual([])
})

/** Files that something other than an import starts. */
function isEntry(path: string): boolean {
  return (
    /^src\/[^/]+\.ts$/.test(path) || // a door
    path === 'src/cli/main.ts' ||
    path === 'src/dashboard/main.tsx' || // bundled by npm run build
    /^src\/.*\/(threads|browser)\//.test(path) || // compiled into texts by scripts/programs.js
    path === 'test/support/properties.ts' || // set up by vitest before each test file
    /^(bench|examples(\/[^/]+)?)\/[^/]+\.ts$/.test(path) || // run by hand
    /^test\/.*\/processes\//.test(path) || // started by a test as a process of its own
    /^test\/.*\/pages\//.test(path) || // bundled for a browser by a test
    path === 'examples/rental/page.tsx' || // bundled by its server
    path === 'test/dashboard/picture.ts' || // npm run picture
    /^test\/operation\/day\./.test(path) || // npm run day
    path === 'test/support/cpu-time.ts' || // named in vitest.config.ts
    path === 'test/support/install.ts' || // named in vitest.config.ts
    path === 'test/support/linked-tmpdir.ts' || // named in vitest.config.ts
    path === 'test/support/memory-disk.ts' || // named in vitest.config.ts
    path === 'test/support/partial-tables.ts' || // named in vitest.config.ts
    path === 'test/support/reporter.ts' || // named in vitest.config.ts
    path === 'test/support/shared-globals.ts' || // named in vitest.config.ts
    path.endsWith('.test.ts')
  )
}
