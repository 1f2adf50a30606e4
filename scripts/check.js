// Runs the checks side by side, so that all cores work: `npm run check` takes half as long as one after the other.
// With `--changed [REF]`, lint and format look only at the files that differ from REF (default HEAD).
import { spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { changedFiles } from './changed.js'

/** Scripts of package.json; those that take longest without a cache begin first. */
const CHECKS = ['format:check', 'lint', 'types']
const SOURCE = /\.([cm]?js|tsx?)$/

const { scripts } = JSON.parse(readFileSync('package.json', 'utf8'))
const { values, positionals } = parseArgs({
  options: { changed: { type: 'boolean' } },
  allowPositionals: true,
})
const changed = values.changed ? changedFiles(positionals[0] ?? 'HEAD') : undefined
const outcomes = await Promise.all(CHECKS.map(outcomeOf))
if (outcomes.includes(false)) process.exitCode = 1

/** Puts the changed files in the place of the `.` that a script ends with; without any, there is nothing to run. */
function commandOf(name) {
  const script = scripts[name]
  if (!changed || !script.endsWith(' .')) return script
  const files = name === 'format:check' ? changed : changed.filter((file) => SOURCE.test(file))
  if (files.length === 0) return undefined
  return `${script.slice(0, -1)}${files.map((file) => `"${file}"`).join(' ')}`
}

/** Resolves to whether the script passed; what it says comes in one piece once it has ended. */
function outcomeOf(name) {
  const command = commandOf(name)
  if (!command) return true
  const env = { ...process.env, ...(process.stdout.isTTY && { FORCE_COLOR: '1' }) }
  const child = spawn(command, { shell: true, stdio: ['ignore', 'pipe', 'pipe'], env })
  const output = []
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (part) => output.push(part))
  return new Promise((resolve) => {
    child.once('close', (code) => {
      process.stdout.write(Buffer.concat(output))
      if (code !== 0) console.error(`npm run ${name} failed`)
      resolve(code === 0)
    })
  })
}
