#!/usr/bin/env node
import { fileURLToPath } from 'node:url'
import { runCommand } from './program.ts'

// The reader of the output may end first, as `head` does.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code !== 'EPIPE') throw error
})

await runCommand(process.argv.slice(2), fileURLToPath(import.meta.url))
