#!/usr/bin/env node
import { enableCompileCache } from 'node:module'
import { fileURLToPath } from 'node:url'
import { failureOf } from './failure.ts'
import { fileFailure } from './file.ts'
import { writeCompletely } from './file-output.ts'
import { runCommand } from './program.ts'
import { writeErr } from './output.ts'

// The cache holds code, so it lies in the package. Its default, the temporary folder, is open to other users.
const cache = new URL('node_modules/.cache/compiled', import.meta.resolve('skerry/package.json'))
enableCompileCache(fileURLToPath(cache))

writeCompletely(process.stdout)
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  // The reader of the output may end first, as `head` does.
  if (error.code === 'EPIPE') return
  writeErr(`${failureOf(fileFailure('the output', error), 'skerry').line}\n`)
  process.exit(1)
})

await runCommand(process.argv.slice(2), fileURLToPath(import.meta.url))
