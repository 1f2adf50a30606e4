import fs from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'

// Opens a directory as an engine, and is killed before step `left`: a change of names, or a chunk of copied records.
// With `fail`, that step throws instead.
const [dir, given, how] = process.argv.slice(2) as [string, string, string]
let left = Number(given)

type Step = (...args: unknown[]) => Promise<unknown>

const steps = fs as unknown as Record<string, Step>
for (const name of ['rename', 'rm', 'rmdir']) {
  const step = steps[name]!
  steps[name] = (...args) => {
    if (--left === 0 && how === 'fail') return Promise.reject(new Error('the disk fails'))
    if (left === 0) process.kill(process.pid, 'SIGKILL')
    return step(...args)
  }
}
syncBuiltinESMExports()
const { openEngine } = await import('../../../src/store/sqlite.ts')
const converting = () => {
  if (how !== 'fail' && --left === 0) process.kill(process.pid, 'SIGKILL')
}
const engine = await openEngine(dir, { converting })
await engine.close()
