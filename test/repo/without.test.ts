import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { scratchDir } from '../cli/command.ts'
import { FEATURES, NEEDS } from './features.ts'
import { read, root } from './sources.ts'

/** The files that list the features by an import, an export or a command. */
const LISTS = [
  'src/index.ts',
  'src/assembly/plugins.ts',
  'src/cli/commands.ts',
  'src/client/plugins.ts',
  'dashboard/views.ts',
]

/** Files outside a feature's folder that serve it alone, besides `src/NAME.ts` and `sim/NAME`. */
const BELONGINGS: Record<string, string[]> = {
  dashboard: ['dashboard'],
  offline: ['sim/tills'],
  pivot: ['sim/replacement'],
  rollouts: ['sim/rollout.ts'],
}

/** The lines of the simulator that add a feature to a scenario. */
const SIMULATED: Record<string, [files: string[], line: RegExp]> = {
  offline: [['sim/scenarios.ts'], /^.*tillsScenario.*\n/gm],
  pivot: [['sim/scenarios.ts'], /^.*replacementScenario.*\n/gm],
  rollouts: [['sim/scenarios.ts'], /^.*rolloutScenario.*\n/gm],
  indexes: [['sim/scenes/watching.ts', 'sim/audience.ts'], /^.*(with|check)Indexes.*\n/gm],
}

/** Tests of whole nodes that use no feature. `WITHOUT_TESTS` names others. */
const TESTS = process.env['WITHOUT_TESTS'] ?? 'test/server/rest.test test/server/link.test'

/** `WITHOUT=each` deletes one feature after the other, and `WITHOUT=NAME` that one. */
const CASES = process.env['WITHOUT'] === 'each' ? FEATURES : [process.env['WITHOUT'] ?? 'all']

function withDependents(name: string): string[] {
  const dependents = FEATURES.filter((other) => NEEDS[other]?.includes(name))
  return [name, ...dependents.flatMap(withDependents)]
}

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

function deleteFeatures(copy: string, features: readonly string[]): void {
  const texts = new Map<string, string>()
  const cut = (file: string, part: RegExp) =>
    texts.set(file, (texts.get(file) ?? read(file)).replace(part, ''))
  for (const name of features) {
    const path = `'[^']*features/${name}/[^']*'`
    for (const list of LISTS) {
      cut(list, new RegExp(`^(import|export) (type )?\\{[^}]*\\} from ${path}\\n`, 'gm'))
      cut(list, new RegExp(`^  \\{\\s+names: [^}]*${path}[^}]*\\},\\n`, 'gm'))
      cut(list, new RegExp(`(?<=[[ ])${name}(,\\s|(?=\\]))`, 'g'))
    }
    const [files = [], line] = SIMULATED[name] ?? []
    for (const file of files) cut(file, line!)
  }
  for (const [file, text] of texts) writeFileSync(join(copy, file), text)
  for (const name of features) {
    const paths = [`src/features/${name}`, `src/${name}.ts`, `sim/${name}`]
    for (const path of [...paths, ...(BELONGINGS[name] ?? [])]) {
      rmSync(join(copy, path), { recursive: true, force: true })
    }
  }
}

test.each(CASES)(
  'without features (%s) the rest builds, and nodes serve and keep in step',
  { timeout: 900_000 },
  (gone) => {
    const copy = copyOfRepository()
    deleteFeatures(copy, gone === 'all' ? FEATURES : withDependents(gone))
    const node = (...args: string[]) => {
      const { status, stdout, stderr } = spawnSync(process.execPath, args, {
        cwd: copy,
        encoding: 'utf8',
        timeout: 800_000,
      })
      expect(status, stdout + stderr).toBe(0)
      return stdout
    }
    node('build.js')
    expect(node('dist/src/cli/main.js', 'serve', '--help')).toContain('--data')
    const run = ['node_modules/vitest/vitest.mjs', 'run', '--config', 'vitest.short.config.ts']
    expect(node(...run, ...TESTS.split(' '))).toMatch(/^\d{2,} passed, 0 failed/m)
  },
)
