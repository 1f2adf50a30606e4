import { build } from 'esbuild'
import { execFile } from 'node:child_process'
import { mkdir, readdir, symlink } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { scratchDir } from '../../cli/command.ts'
import { releasedDirectory } from '../../released/directory.ts'

const PROGRAM = `import { openEngine } from './src/store/sqlite.ts'
openEngine(process.argv[2]).then(
  (engine) => engine.close().then(() => console.log('opened')),
  (error) => console.log(error.code, error.message),
)`

test('without classic-level, only the data of 0.1.0 is refused, and converts once the package is there', async () => {
  const cwd = scratchDir()
  const install = (name: string) =>
    symlink(resolve('node_modules', name), join(cwd, 'node_modules', name))
  await mkdir(join(cwd, 'node_modules'))
  await build({
    stdin: { contents: PROGRAM, resolveDir: resolve() },
    outfile: join(cwd, 'main.cjs'),
    bundle: true,
    platform: 'node',
    external: ['classic-level'],
    logLevel: 'error',
  })
  const open = async (data: string) =>
    (await promisify(execFile)(process.execPath, ['main.cjs', data], { cwd })).stdout.trim()
  expect(await open(scratchDir())).toBe('opened')

  const old = await releasedDirectory()
  const files = await readdir(old)
  expect(await open(old)).toMatch(
    /^SKERRY_DATA_DIR_UNREADABLE .*0\.1\.0.*npm install classic-level/,
  )
  expect(await readdir(old)).toEqual(expect.arrayContaining(files))
  await install('classic-level')
  expect(await open(old)).toBe('opened')
  expect(await readdir(old)).toContain('data.sqlite')
})
