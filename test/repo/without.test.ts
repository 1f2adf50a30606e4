import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { scratchDir } from '../cli/command.ts'
import { declaredBy, FEATURES, pathsOf, withNeeds } from './features.ts'
import { read, root, sources } from './sources.ts'

// Deletes features in a copy of the repository, builds it, and runs what remains of `npm test`.
//   (nothing)       deletes all features
//   WITHOUT=NAME    deletes that feature, and those that need it
//   ONLY=NAME,NAME  deletes all others that these don't need, and runs only the files that declare exactly these
// WITHOUT=each and ONLY=each try every case. WITHOUT_TESTS has more arguments for vitest.
const { WITHOUT, ONLY, WITHOUT_TESTS = '' } = process.env

/** The files that list the features by an import, an export or a command. */
const LISTS = [
  'src/index.ts',
  'src/client.ts',
  'src/assembly/plugins.ts',
  'src/cli/commands.ts',
  'src/client/plugins.ts',
  'src/store/plugins.ts',
  'dashboard/views.ts',
]

/** The lines of the simulator that add a feature to a scenario. */
const SIMULATED: Record<string, [files: string[], line: RegExp]> = {
  offline: [['sim/scenarios.ts'], /^.*tillsScenario.*\n/gm],
  pivot: [['sim/scenarios.ts'], /^.*replacementScenario.*\n/gm],
  rollouts: [['sim/scenarios.ts'], /^.*rolloutScenario.*\n/gm],
  indexes: [['sim/scenes/watching.ts', 'sim/audience.ts'], /^.*(with|check)Indexes.*\n/gm],
}

/** The copy runs the few seeds of `npm test`, not the many that `test:long` asks for. */
const INHERITED = Object.entries(process.env).filter(([name]) => !/_(RUNS|SEEDS?)$/.test(name))

const DECLARED = sources()
  .filter((file) => file.endsWith('.test.ts'))
  .map((file) => ({ file, sets: declaredBy(file) }))

/** A case keeps some features, and runs the named files or else all. */
function cases(): [name: string, kept: string[], files: string[]][] {
  if (ONLY === undefined) {
    if (WITHOUT === undefined) return [['without any feature', [], []]]
    return (WITHOUT === 'each' ? FEATURES : [WITHOUT]).map((gone) => {
      return [`without ${gone}`, FEATURES.filter((name) => !withNeeds([name]).includes(gone)), []]
    })
  }
  const sets = ONLY === 'each' ? DECLARED.flatMap(({ sets }) => sets) : [withNeeds(ONLY.split(','))]
  const some = sets.filter(({ length }) => length > 0 && length < FEATURES.length)
  return [...new Set(some.map(String))].sort().map((kept) => {
    const files = DECLARED.filter(({ sets }) => sets.map(String).includes(kept))
    return [`with only ${kept}`, kept.split(','), files.map(({ file }) => file)]
  })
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
  const tests = DECLARED.filter(({ sets }) => sets[0].some((name) => features.includes(name)))
  for (const path of [...features.flatMap(pathsOf), ...tests.map(({ file }) => file)]) {
    rmSync(join(copy, path), { recursive: true, force: true })
  }
}

test.for(cases())(
  '%s, the rest builds and passes its tests',
  { timeout: 1_800_000 },
  async ([, kept, files], { annotate }) => {
    const gone = FEATURES.filter((name) => !kept.includes(name))
    expect([gone.length > 0, FEATURES]).toEqual([true, expect.arrayContaining(kept)])
    const copy = copyOfRepository()
    deleteFeatures(copy, gone)
    const node = (...args: string[]) => {
      const { status, stdout, stderr } = spawnSync(process.execPath, args, {
        cwd: copy,
        env: { ...Object.fromEntries(INHERITED), DELETED_FEATURES: gone.join() },
        encoding: 'utf8',
        maxBuffer: Infinity,
        timeout: 1_700_000,
      })
      expect(status, stdout.replace(/^SKIPPED .*\n/gm, '') + stderr).toBe(0)
      return stdout
    }
    node('build.js')
    const run = ['node_modules/vitest/vitest.mjs', 'run', '--config', 'vitest.short.config.ts']
    // Some sets of features are declared only by files that `npm test` leaves out.
    if (ONLY === 'each') run.push('--passWithNoTests')
    const printed = node(...run, ...files, ...(WITHOUT_TESTS.match(/\S+/g) ?? []))
    await annotate(/^\d+ passed, 0 failed.*/m.exec(printed)![0])
  },
)
