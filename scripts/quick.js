// Runs the tests nearest to the files that differ from REF (default HEAD): `npm run test:quick -- [--list] [REF]`.
// Vitest's own `--changed` follows all imports, and nearly every test imports a whole node.
import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { posix, sep } from 'node:path'
import { parseArgs } from 'node:util'
import { changedFiles } from './changed.js'

const DOCUMENTS = ['test/repo/documents.test.ts', 'test/repo/manual.test.ts']

const { values, positionals } = parseArgs({
  options: { list: { type: 'boolean' } },
  allowPositionals: true,
})
const tests = ['test']
  .flatMap((folder) =>
    readdirSync(folder, { recursive: true }).map(
      (name) => `${folder}/${name.replaceAll(sep, '/')}`,
    ),
  )
  .filter((path) => path.endsWith('.test.ts'))
const imports = new Map(tests.map((test) => [test, importsOf(test)]))
const chosen = [...new Set(changedFiles(positionals[0] ?? 'HEAD').flatMap(testsOf))].sort()

if (chosen.length === 0) console.log('No test is near a changed file; npm test runs all.')
else if (values.list) console.log(chosen.join('\n'))
else
  process.exitCode =
    run('scripts/build.js') || run('node_modules/vitest/vitest.mjs', 'run', ...chosen)

/** Finds the tests that import a file, or are named like it or its folder; failing that, all tests of its part. */
function testsOf(file) {
  if (imports.has(file)) return [file]
  if (file.endsWith('.md')) return DOCUMENTS
  const [part, ...names] = namesIn(file)
  const ofPart = tests.filter((test) => namesIn(test)[0] === part)
  const near = [
    ...tests.filter((test) => imports.get(test).includes(file)),
    ...ofPart.filter((test) => namesIn(test).some((name) => names.includes(name))),
  ]
  return near.length > 0 ? near : ofPart
}

/** `src/server/rest/batch.ts` → `server`, `rest`, `batch`. */
function namesIn(path) {
  return path.replace(/^(src|test)\/(features\/)?|\..*$/g, '').split('/')
}

function importsOf(test) {
  const named = readFileSync(test, 'utf8').matchAll(/ from '(\.[^']+)'/g)
  return Array.from(named, ([, path]) => posix.join(posix.dirname(test), path))
}

function run(...args) {
  return spawnSync(process.execPath, args, { stdio: 'inherit' }).status ?? 1
}
