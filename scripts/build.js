// Builds dist/ unless it is current: `npm ci` builds by itself, and the scripts that need a build ask again.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'

const INPUTS = ['src', 'scripts', 'package.json', 'package-lock.json', 'tsconfig.json']
const STAMP = 'node_modules/.cache/build'
/** Parts of fastify for routes with schemas, and for tests: the command line's nodes have no such route. */
const UNUSED = /^(@fastify\/(ajv-compiler|fast-json-stringify-compiler)|light-my-request)$/

const state = stateOf(INPUTS.filter(existsSync))
if (!existsSync('node_modules/typescript-7')) {
  const isPacked = ['pack', 'publish'].includes(process.env.npm_command)
  if (isPacked) {
    console.error('a package without code would be no use: run npm ci first, then this again')
    process.exit(1)
  }
  // `npm ci --omit=dev` runs this too, as part of the installation.
  console.error('dist/ is left as it is: the development packages are not installed')
} else if (!existsSync('dist/src/cli/main.js') || read(STAMP) !== state) {
  rmSync('dist', { recursive: true, force: true })
  const { status } = spawnSync(
    process.execPath,
    ['node_modules/typescript-7/bin/tsc', '-p', 'scripts/tsconfig.build.json'],
    { stdio: 'inherit' },
  )
  if (status !== 0) process.exit(status ?? 1)
  await describeOptions()
  await bundle()
  mkdirSync('node_modules/.cache', { recursive: true })
  writeFileSync(STAMP, state)
}

/** Puts the text of each option above its declaration, where editors find it. */
async function describeOptions() {
  const { nodeOptions } = await import('../dist/src/assembly/options.js')
  const { defaultText } = await import('../dist/src/server/options/option.js')
  const describe = (line, name) =>
    `    /** ${nodeOptions[name].text.replaceAll('*/', '*\\/')} Default: ${defaultText(nodeOptions[name])}. */\n${line}`
  for (const file of readdirSync('dist/src', { recursive: true })) {
    if (!/server.*table\.d\.ts$/.test(file)) continue
    const path = join('dist/src', file)
    writeFileSync(path, read(path).replace(/^ {4}(?:readonly )?(\w+): \{$/gm, describe))
  }
}

/**
 * Bundles the page of a node, and the command line with all its packages: half of the time that a node takes to
 * start would otherwise go into finding and reading 800 small files.
 */
async function bundle() {
  const { build } = await import('esbuild')
  await bundlePage(build)
  const { metafile } = await build({
    entryPoints: ['src/cli/main.ts'],
    outdir: 'dist/src/cli',
    // As deep as the folders of the sources, which name files beside them by relative paths.
    chunkNames: 'parts/[name]-[hash]',
    bundle: true,
    splitting: true,
    format: 'esm',
    target: 'node20.19',
    platform: 'node',
    // Machine code is found beside the files of its package.
    external: ['skerry', 'classic-level/binding.js', 'msgpackr-extract'],
    plugins: [{ name: 'parts of packages', setup: partsOfPackages }],
    banner: {
      js: "import { createRequire as requireOf } from 'node:module'; const require = requireOf(import.meta.url)",
    },
    metafile: true,
    logLevel: 'warning',
  })
  writeFileSync('dist/src/cli/LICENSES', licenses(Object.keys(metafile.inputs)))
}

function bundlePage(build) {
  return build({
    entryPoints: ['src/page/main.tsx', 'src/page/index.html', 'src/page/icon.svg'],
    outdir: 'dist/dashboard',
    bundle: true,
    minify: true,
    format: 'esm',
    target: 'es2022',
    platform: 'browser',
    loader: { '.html': 'copy', '.svg': 'copy' },
    // Leave out the device's copy, which the client loads only for the option `offline`.
    external: ['./src/client/offline/device.ts'],
    legalComments: 'inline',
    logLevel: 'warning',
  })
}

/** Leaves out what is never called, a sixth of all code, and finds the machine code of LevelDB by its package. */
function partsOfPackages({ onLoad, onResolve }) {
  onResolve({ filter: /^\.\/binding$/ }, ({ importer }) =>
    importer.includes('classic-level')
      ? { path: 'classic-level/binding.js', external: true }
      : undefined,
  )
  onResolve({ filter: UNUSED }, ({ path, importer }) =>
    importer.includes('node_modules') ? { path, namespace: 'unused' } : undefined,
  )
  onLoad({ filter: UNUSED, namespace: 'unused' }, ({ path }) => ({
    contents: `module.exports = () => () => { throw new Error('${path} is not bundled') }`,
  }))
}

/** What the packages among the bundled files ask to be passed on with them. */
function licenses(inputs) {
  const folders = inputs.map((path) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0])
  const texts = [...new Set(folders)]
    .filter((folder) => folder !== undefined)
    .sort()
    .map((folder) => {
      const { name, version, license } = JSON.parse(read(join(folder, 'package.json')))
      const file = readdirSync(folder).find((entry) => /^(licen[cs]e|copying)/i.test(entry))
      return `${name} ${version}, ${license}\n\n${file ? read(join(folder, file)).trim() : ''}`
    })
  return `${texts.join('\n\n----\n\n')}\n`
}

/** Changes with every change of a file below the paths. */
function stateOf(paths) {
  const hash = createHash('sha256')
  for (const path of paths) {
    const files = statSync(path).isDirectory()
      ? readdirSync(path, { recursive: true }).sort()
      : ['']
    for (const file of files) {
      const { mtimeMs, size } = statSync(join(path, file))
      hash.update(`${join(path, file)} ${mtimeMs} ${size}\n`)
    }
  }
  return hash.digest('hex')
}

function read(path) {
  return existsSync(path) ? readFileSync(path, 'utf8') : undefined
}
