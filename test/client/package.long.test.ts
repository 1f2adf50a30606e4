import { execFile } from 'node:child_process'
import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import ts from 'typescript'
import { expect, test } from 'vitest'
import * as client from '../../src/client.ts'
import { scratchDir } from '../cli/command.ts'
import { outcome } from '../features/files/scene.ts'
import { root } from '../repo/sources.ts'
import { runningNode } from '../server/running.ts'
import { textAt } from './yjs/editor.ts'

/** A project with the packages `skerry-client` and `skerry`, and these of ours. */
function projectWith(...packages: string[]): string {
  const project = scratchDir()
  const modules = join(project, 'node_modules')
  mkdirSync(join(modules, '@types'), { recursive: true })
  cpSync(join(root, 'dist/client'), join(modules, 'skerry-client'), { recursive: true })
  symlinkSync(root, join(modules, 'skerry'))
  for (const name of packages) symlinkSync(join(root, 'node_modules', name), join(modules, name))
  return project
}

const SELL = `
  async function sell({ connect, ClientError, ...others }, { useWatch }, { effectScope }, { WebSocket }) {
    const till = connect(process.argv[2], { WebSocket, offline: true })
    await till.set('sales/1', await till.files.put(new Uint8Array([1, 2, 3])))
    await till.sync.caughtUp()
    for await (const { files } of till.sync.watch()) if (files.unsent === 0) break
    const { failure } = effectScope().run(() => useWatch(till, 'sales/1', { limit: 1 }))
    await till.close()
    console.log(JSON.stringify([Object.keys(others).length + 2, failure.value instanceof ClientError]))
  }
  const names = ['skerry-client', 'skerry-client/vue', 'vue', 'ws', 'skerry-client/react']`

test.each([
  ['main.mjs', 'await sell(...(await Promise.all(names.map((name) => import(name)))))'],
  ['main.cjs', 'sell(...names.map((name) => require(name)))'],
])(
  '%s writes through the client package, whose exports share their classes',
  async (file, start) => {
    const [node, cwd] = [await runningNode(), projectWith('react', 'vue', 'ws')]
    writeFileSync(join(cwd, file), `${SELL}\n${start}`)
    const args = ['--no-experimental-require-module', file, node.url]
    const { stdout } = await promisify(execFile)(process.execPath, args, { cwd })
    expect(JSON.parse(stdout)).toEqual([Object.keys(client).length, true])
    const sale = await node.state.get<client.FileReference>('sales/1')
    expect(await outcome(node, 'sales/1', sale!.data)).toBe('whole')
  },
)

const EDIT = `
  async function edit({ connect }, { SkerryProvider }, Y, { WebSocket }) {
    const client = connect(process.argv[2], { WebSocket })
    const provider = await new SkerryProvider(client, 'texts/1', new Y.Doc()).whenLoaded
    provider.doc.getText('body').insert(0, 'soup')
    await provider.destroy()
    await client.close()
  }
  const names = [...process.argv.slice(3), 'yjs', 'ws']`

test.each([
  ['main.mjs', 'await edit(...(await Promise.all(names.map((name) => import(name)))))'],
  ['main.cjs', 'edit(...names.map((name) => require(name)))'],
])("%s edits a text through both packages, with the app's copy of Yjs", async (file, start) => {
  const [node, cwd] = [await runningNode(), projectWith('yjs', 'ws')]
  writeFileSync(join(cwd, file), `${EDIT}\n${start}`)
  for (const names of [
    ['skerry-client', 'skerry-client/yjs'],
    ['skerry/client', 'skerry/yjs'],
  ])
    await promisify(execFile)(process.execPath, [file, node.url, ...names], { cwd })
  expect(await textAt(node)).toBe('soupsoup')
})

test.each(['dist/src', 'dist/client/esm', 'dist/client/cjs'])(
  'in %s, only the provider and its types import Yjs',
  (folder) => {
    const importers = readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
      .filter((name) => /\.[jt]s$/.test(name) && !/^client.yjs\b/.test(name))
      .filter((name) =>
        /(from |import\(|require\()['"][\w./]*\byjs\b/.test(
          readFileSync(join(root, folder, name), 'utf8'),
        ),
      )
    expect(importers.sort()).toEqual(['yjs.d.ts', 'yjs.js'])
  },
)

test("the package's CommonJS build has no import(), which Jest and Metro do not support", () => {
  const folder = join(root, 'dist/client/cjs')
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  const scripts = files.filter((name) => name.endsWith('.js'))
  const imports = (name: string) =>
    /\bimport\((?!\))/.test(readFileSync(join(folder, name), 'utf8'))
  expect(scripts).toContain('client.js')
  expect(scripts.filter(imports)).toEqual([])
})

test("Node's require and import give the same classes of the main package", async () => {
  const script =
    "import('skerry/client').then(({ Client }) => console.log(Client === require('skerry/client').Client))"
  const { stdout } = await promisify(execFile)(process.execPath, ['-e', script], { cwd: root })
  expect(stdout).toContain('true')
})

test.each([
  ['CommonJS', 'skerry-client'],
  ['Node16', 'skerry-client'],
  ['Preserve', 'skerry-client'],
  ['CommonJS', 'skerry'],
] as const)('under "module": "%s", the compiler has the types of %s', (module, name) => {
  const main = join(projectWith('react', '@types/react'), 'main.ts')
  const source = `
    import { connect } from '${name === 'skerry' ? 'skerry/client' : name}'
    import { useWatch } from '${name}/react'
    const till = connect<{ 'stock/*': number }>('/')
    export const left: string = useWatch(till, 'stock/lamp').value!.data`
  writeFileSync(main, source)
  const options = { module: ts.ModuleKind[module], target: ts.ScriptTarget.ES2022, strict: true }
  const program = ts.createProgram([main], { ...options, types: [], skipDefaultLibCheck: true })
  expect(ts.getPreEmitDiagnostics(program).map(({ messageText }) => messageText)).toEqual([
    "Type 'number' is not assignable to type 'string'.",
  ])
})
