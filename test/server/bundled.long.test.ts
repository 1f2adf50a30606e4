import { build, type BuildOptions } from 'esbuild'
import { execFile } from 'node:child_process'
import { mkdir, readFile, symlink } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { directory } from './directory.ts'

const PROGRAM = `import { createServer } from './dist/src/index.js'
createServer({ data: 'data', port: 0 }).then(async (server) => {
  await server.listen()
  await server.state.set('sales/1', 12)
  console.log(JSON.stringify([server.status().version, await server.sql('select data from entries')]))
  await server.close()
})`

const js = "const require = process.getBuiltinModule('module').createRequire(import.meta.url);"

test.each<[string, BuildOptions]>([
  ['main.cjs', { minify: true }],
  ['main.mjs', { minify: true, keepNames: true, target: 'es2020', format: 'esm', banner: { js } }],
])('a server that is bundled into %s runs without the package', async (file, options) => {
  const cwd = await directory()
  await mkdir(join(cwd, 'node_modules'))
  await symlink(resolve('node_modules/classic-level'), join(cwd, 'node_modules/classic-level'))
  await build({
    stdin: { contents: PROGRAM, resolveDir: resolve() },
    outfile: join(cwd, file),
    bundle: true,
    platform: 'node',
    external: ['classic-level'],
    logLevel: 'error',
    ...options,
  })
  const { stdout } = await promisify(execFile)(process.execPath, [file], { cwd })
  const { version } = JSON.parse(await readFile('package.json', 'utf8')) as { version: string }
  expect(JSON.parse(stdout)).toEqual([version, [{ data: '12' }]])
})
