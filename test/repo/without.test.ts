import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { scratchDir } from '../cli/command.ts'
import { read, root } from './sources.ts'

/** The files that list the features, a line or a word for each. */
const LISTS = [
  'src/index.ts',
  'src/assembly/plugins.ts',
  'src/cli/commands.ts',
  'dashboard/views.ts',
]

/** Files outside a feature's folders that serve it alone. */
const ADAPTERS: Record<string, string[]> = {
  cluster: ['src/features/cluster/redis'],
  pivot: ['sim/replacement'],
}

/** Tests of whole nodes that use no feature. `WITHOUT_TESTS` names others. */
const TESTS = process.env['WITHOUT_TESTS'] ?? 'test/server/rest.test test/server/leader.test'

/** Copies the repository, with links to its packages and a cache of its own. */
function copyOfRepository(): string {
  const copy = scratchDir()
  for (const name of readdirSync(root)) {
    if (['node_modules', 'dist', '.git'].includes(name)) continue
    cpSync(join(root, name), join(copy, name), { recursive: true })
  }
  mkdirSync(join(copy, 'node_modules'))
  for (const name of readdirSync(join(root, 'node_modules'))) {
    if (name.startsWith('.') || name === 'skerry-released') continue
    symlinkSync(join(root, 'node_modules', name), join(copy, 'node_modules', name))
  }
  return copy
}

// Events stand on the cluster, and go with it.
test.each(['pivot', 'events', 'cluster and events'])(
  'without %s the rest builds, and nodes serve and keep in step',
  { timeout: 600_000 },
  (gone) => {
    const features = gone.split(' and ')
    const copy = copyOfRepository()
    for (const name of features) {
      for (const path of [
        `src/features/${name}`,
        `src/${name}.ts`,
        `sim/${name}`,
        ...(ADAPTERS[name] ?? []),
      ]) {
        rmSync(join(copy, path), { recursive: true, force: true })
      }
    }
    const any = `(${features.join('|')})`
    const mention = new RegExp(`^.*features/${any}/.*\\n|\\b${any}(, |(?=\\]))`, 'gm')
    for (const list of LISTS) writeFileSync(join(copy, list), read(list).replace(mention, ''))
    if (features.includes('pivot')) {
      const scenarios = read('sim/scenarios.ts').replace(/^.*replacementScenario.*\n/gm, '')
      writeFileSync(join(copy, 'sim/scenarios.ts'), scenarios)
    }
    const node = (...args: string[]) => {
      const { status, stdout, stderr } = spawnSync(process.execPath, args, {
        cwd: copy,
        encoding: 'utf8',
        timeout: 280_000,
      })
      expect(status, stdout + stderr).toBe(0)
      return stdout
    }
    node('build.js')
    expect(node('node_modules/vitest/vitest.mjs', 'run', ...TESTS.split(' '))).toMatch(
      /^\d{2,} passed, 0 failed/m,
    )
  },
)
