import { expect, test } from 'vitest'
import { errorCodes } from '../../src/core/errors.ts'
import { filesBelow, packageFile, read } from './sources.ts'

test('docs/reference/errors.md lists exactly the codes of the error table, with their status', () => {
  const rows = read('docs/reference/errors.md').matchAll(/^\| `(SKERRY_\w+)` +\| (\d+) /gm)
  const documented = Array.from(rows, ([, code, status]) => `${code} ${status}`)
  const thrown = Array.from(errorCodes, ([code, status]) => `${code} ${status}`)
  expect(documented.sort()).toEqual(thrown.sort())
})

test('docs/coming-from/pantheon.md names every option of pantheon', () => {
  const page = read('docs/coming-from/pantheon.md')
  const options = [
    ...['Prefix', 'Name', 'HeartbeatInterval', 'HeartbeatTimeout', 'HearbeatConcurrency'],
    ...['RedisHost', 'RedisPort', 'RedisPassword', 'RedisDB', 'RedisMaxRetries'],
    ...['RedisRetryBackoff', 'HTTPClient', 'HashRing', 'HashRingReplicaCount'],
  ]
  expect(options.filter((option) => !page.includes(`\`With${option}\``))).toEqual([])
})

test('every npm script that a document tells to run exists', () => {
  const { scripts } = packageFile()
  const unknown: string[] = []
  for (const path of filesBelow('.').filter((name) => name.endsWith('.md'))) {
    for (const [command, name = ''] of read(path).matchAll(
      /\bnpm run (?:-s |--silent )?([\w:-]+)/g,
    ))
      if (!(name in scripts)) unknown.push(`${path}: ${command}`)
  }
  expect(unknown).toEqual([])
})

test('the README begins with the demo that ends by itself, the starter and the tests, in that order', () => {
  const readme = read('README.md')
  const blocks = Array.from(readme.matchAll(/^```bash\n(.*?)^```$/gms), ([, body]) => body?.trim())
  expect(blocks[0]).toBe('npm ci && npm run demo:once')
  expect(blocks[1]).toMatch(/^npm ci && npm (run )?test\b.*$/)
  expect(readme.slice(0, readme.indexOf(blocks[1]!))).toContain('](docs/start.md)')
})

test('every door is an export of the package, and every export a door', () => {
  const { exports, bin } = packageFile()
  const doors = filesBelow('src').filter((path) => /^src\/[^/]+\.ts$/.test(path))
  const expected = new Map<string, unknown>([['./package.json', './package.json']])
  for (const door of doors) {
    const name = door.slice('src/'.length, -'.ts'.length)
    const built = `./dist/src/${name}`
    const files = { types: `${built}.d.ts`, default: `${built}.js` }
    const cjs = { types: `./dist/client/cjs/${name}.d.ts`, default: `./dist/client/cjs/${name}.js` }
    // Metro and Jest need CommonJS. Node's `require` takes `module-sync`, and so the same classes as its `import`.
    // But a program that requires Yjs has its CommonJS build, and the provider must use the same.
    const others = {
      'react-native': cjs,
      ...(name !== 'yjs' && { 'module-sync': files }),
      require: cjs,
    }
    const isOfClient = ['client', 'react', 'vue', 'yjs', 'account', 'tanstack'].includes(name)
    expected.set(name === 'index' ? '.' : `./${name}`, { ...(isOfClient && others), ...files })
  }
  expect(exports).toEqual(Object.fromEntries(expected))
  // TypeScript ignores `exports` under "module": "commonjs".
  const names = [...expected.keys()].flatMap((path) => /^\.\/(\w+)$/.exec(path)?.[1] ?? [])
  const mapped = Object.fromEntries(names.map((name) => [name, [`./dist/src/${name}.d.ts`]]))
  expect(JSON.parse(read('package.json'))).toMatchObject({ typesVersions: { '*': mapped } })
  expect(bin).toEqual({ skerry: './dist/src/cli/main.js' })
})
