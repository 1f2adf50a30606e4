// Builds the package skerry-client, which has no dependencies. The main package ships its CommonJS too.
import { build, transform } from 'esbuild'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, posix, relative } from 'node:path'

const FOLDER = 'dist/client'

/** The exports of the package, and their names in `src/`. */
const ENTRIES = {
  '.': 'client',
  './react': 'react',
  './vue': 'vue',
  './yjs': 'yjs',
  './account': 'account',
  './tanstack': 'tanstack',
}

/** The libraries that become part of the bundle. */
const BUNDLED = ['@noble/ciphers', '@noble/hashes']

const main = JSON.parse(read('package.json'))

/** Call it once dist/src has the declarations. */
export default async function buildClientPackage() {
  await writeCode()
  writeDeclarations()
  write('package.json', `${JSON.stringify(manifest(), null, 2)}\n`)
  write('cjs/package.json', '{ "type": "commonjs" }\n')
  write('README.md', read('scripts/client-package.md'))
  const licences = BUNDLED.map(
    (name) => `Includes ${name}:\n\n${read(`node_modules/${name}/LICENSE`)}`,
  )
  write('LICENSE', [read('LICENSE'), ...licences].join('\n'))
}

/** Converts each file of the ESM bundle to CommonJS, so that there too all exports share one copy of each class. */
async function writeCode() {
  const { outputFiles, metafile } = await build({
    entryPoints: Object.values(ENTRIES).map((name) => `src/${name}.ts`),
    outdir: FOLDER,
    chunkNames: 'parts/[name]-[hash]',
    bundle: true,
    splitting: true,
    format: 'esm',
    target: 'es2022',
    external: Object.keys(main.peerDependencies),
    metafile: true,
    write: false,
    logLevel: 'warning',
  })
  for (const input of Object.keys(metafile.inputs))
    if (!input.startsWith('src/') && !BUNDLED.some((name) => input.includes(`/${name}/`)))
      throw new Error(`${input} is bundled: add its package to BUNDLED, for its licence`)
  for (const { path, text } of outputFiles) {
    // No part is imported for its side effects, and a user's bundler warns of each such import.
    const esm = text.replace(/^import "\.[^"]+";$/gm, '')
    // Jest runs `import()` only behind a flag.
    const options = { format: 'cjs', platform: 'node', supported: { 'dynamic-import': false } }
    write(join('esm', relative(FOLDER, path)), esm)
    write(join('cjs', relative(FOLDER, path)), (await transform(esm, options)).code)
  }
}

/** Copies the declarations that the exports need, once for each format. */
function writeDeclarations() {
  const IMPORT = /((?:from |import\()['"])(\.[^'"]+)\.ts(?=['"])/g
  const names = new Set(Object.values(ENTRIES))
  for (const name of names) {
    const text = read(`dist/src/${name}.d.ts`).replace(IMPORT, (_, before, imported) => {
      names.add(posix.join(posix.dirname(name), imported))
      return `${before}${imported}.js`
    })
    for (const format of ['esm', 'cjs']) write(`${format}/${name}.d.ts`, text)
  }
}

function manifest() {
  const { version, license, author, engines } = main
  const ofEntries = (peers) =>
    Object.fromEntries(Object.entries(peers).filter(([name]) => `./${name}` in ENTRIES))
  const filesOf = (base) => ({ types: `${base}.d.ts`, default: `${base}.js` })
  const exports = Object.entries(ENTRIES).map(([path, name]) => [
    path,
    // Metro refuses the `import()` of a variable, which only the ESM has.
    {
      'react-native': filesOf(`./cjs/${name}`),
      import: filesOf(`./esm/${name}`),
      require: filesOf(`./cjs/${name}`),
    },
  ])
  return {
    name: 'skerry-client',
    version,
    description: 'The offline-first client of Skerry, for browsers, React Native and Node',
    ...{ license, author, engines, type: 'module', sideEffects: false },
    // These three are for tools that ignore `exports`, such as TypeScript with "module": "commonjs".
    main: './cjs/client.js',
    types: './cjs/client.d.ts',
    typesVersions: {
      '*': {
        react: ['./cjs/react.d.ts'],
        vue: ['./cjs/vue.d.ts'],
        yjs: ['./cjs/yjs.d.ts'],
        account: ['./cjs/account.d.ts'],
        tanstack: ['./cjs/tanstack.d.ts'],
      },
    },
    exports: { ...Object.fromEntries(exports), './package.json': './package.json' },
    peerDependencies: ofEntries(main.peerDependencies),
    peerDependenciesMeta: ofEntries(main.peerDependenciesMeta),
  }
}

function read(path) {
  return readFileSync(path, 'utf8')
}

function write(name, text) {
  const path = join(FOLDER, name)
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text)
}
