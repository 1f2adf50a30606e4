// Compiles the programs of `src/runtime/programs.d.ts` into texts, in the module that `#programs` names.
import { build } from 'esbuild'
import { mkdirSync, renameSync, writeFileSync } from 'node:fs'

const THREAD = { platform: 'node', format: 'cjs', target: 'node26' }
const BROWSER = { platform: 'browser', format: 'iife', target: 'es2022' }

const PROGRAMS = {
  SQLITE_WRITER: ['src/store/sqlite/threads/writer.ts', THREAD],
  SQLITE_REPORT: ['src/store/sqlite/threads/report.ts', THREAD],
  APP_REGISTER: ['src/features/app/browser/register.ts', BROWSER],
  APP_WORKER: ['src/features/app/browser/worker.ts', BROWSER],
}

export default async function buildPrograms() {
  const lines = Object.entries(PROGRAMS).map(async ([name, [file, options]]) => {
    const built = await build({ entryPoints: [file], bundle: true, write: false, ...options })
    return `export const ${name} = ${JSON.stringify(built.outputFiles[0].text)}\n`
  })
  // Another run of tests may be reading the module.
  const draft = `dist/programs.${process.pid}`
  mkdirSync('dist', { recursive: true })
  writeFileSync(draft, (await Promise.all(lines)).join(''))
  renameSync(draft, 'dist/programs.js')
}
