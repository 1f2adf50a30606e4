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
import { dirname, join } from 'node:path'

const INPUTS = ['src', 'scripts', 'package.json', 'package-lock.json', 'tsconfig.json']
const STAMP = 'node_modules/.cache/build'
const BUNDLED_LICENCES = ['countries-list/LICENSE', 'jsonc-parser/LICENSE.md']

const FOR_NODE = {
  format: 'esm',
  platform: 'node',
  target: 'node26',
  logLevel: 'warning',
}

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
  await bundle()
  await describeOptions()
  mkdirSync('node_modules/.cache', { recursive: true })
  writeFileSync(STAMP, state)
}

/** Puts the text of each option above its declaration, where editors find it. */
async function describeOptions() {
  const { nodeOptions } = await import('../dist/modules/assembly/options.js')
  const { defaultText } = await import('../dist/modules/server/options/option.js')
  const describe = (line, name) =>
    `    /** ${nodeOptions[name].text.replaceAll('*/', '*\\/')} Default: ${defaultText(nodeOptions[name])}. */\n${line}`
  for (const file of readdirSync('dist/src', { recursive: true })) {
    if (!/server.*table\.d\.ts$/.test(file)) continue
    const path = join('dist/src', file)
    writeFileSync(path, read(path).replace(/^ {4}(?:readonly )?(\w+): \{$/gm, describe))
  }
}

async function bundle() {
  const { build } = await import('esbuild')
  await (await import('./programs.js')).default()
  const { default: buildClient } = await import('./client-package.js')
  await Promise.all([bundlePackage(build), bundlePage(build), compileModules(build), buildClient()])
}

/**
 * Bundles Skerry's own code, since finding and reading hundreds of small files is much of a start. Dependencies stay
 * outside, where a user's `npm update` reaches them. What is imported on demand becomes a file of its own. Nothing is
 * minified, so stack traces are readable without source maps.
 */
async function bundlePackage(build) {
  const { dependencies, optionalDependencies, peerDependencies } = JSON.parse(read('package.json'))
  const doors = readdirSync('src').filter((name) => /^[\w-]+\.ts$/.test(name))
  const { outputFiles } = await build({
    ...FOR_NODE,
    entryPoints: [...doors, 'cli/main.ts'].map((name) => `src/${name}`),
    outdir: 'dist/src',
    // As deep as `features/dashboard`, which finds the page by a relative path.
    chunkNames: 'bundle/parts/[name]-[hash]',
    bundle: true,
    splitting: true,
    // Bundlers can't follow the CommonJS build of jsonc-parser. So its modules go in here, and users can bundle Skerry.
    mainFields: ['module', 'main'],
    external: [
      'skerry',
      ...Object.keys({ ...dependencies, ...optionalDependencies, ...peerDependencies }),
    ],
    write: false,
  })
  // No part is imported for its side effects, and a user's bundler warns of each such import.
  write(outputFiles, (text) => text.replace(/^import "\.[^"]+";$/gm, ''))
  const notices = BUNDLED_LICENCES.map((path) => {
    const licence = readFileSync(join('node_modules', path), 'utf8')
    return `Skerry includes the package ${dirname(path)}.\n\n${licence}`
  })
  writeFileSync('dist/NOTICE', notices.join('\n'))
}

/** Compiles each source by itself, for tests that import it; see `test/support/built.ts`. These files are not shipped. */
async function compileModules(build) {
  const sources = readdirSync('src', { recursive: true }).filter((name) =>
    /^(?!dashboard\b).*(?<!\.d)\.ts$/.test(name),
  )
  const { outputFiles } = await build({
    ...FOR_NODE,
    entryPoints: sources.map((name) => `src/${name}`),
    outdir: 'dist/modules',
    sourcemap: true,
    sourcesContent: false,
    write: false,
  })
  write(outputFiles, (text) => text.replace(/((?:from |import |import\()"\.[^"]+)\.ts"/g, '$1.js"'))
}

function write(outputFiles, edited) {
  for (const { path, text } of outputFiles) {
    mkdirSync(dirname(path), { recursive: true })
    // The command is run by its first line.
    writeFileSync(path, edited(text), { mode: text.startsWith('#!') ? 0o755 : 0o644 })
  }
}

function bundlePage(build) {
  return build({
    entryPoints: ['src/dashboard/main.tsx', 'src/dashboard/index.html', 'src/dashboard/icon.svg'],
    outdir: 'dist/dashboard',
    bundle: true,
    minify: true,
    // Chunks lie beside the script, since the page derives the node's address from their own.
    splitting: true,
    format: 'esm',
    target: 'es2022',
    platform: 'browser',
    loader: { '.html': 'copy', '.svg': 'copy' },
    // Leave out the device's copy, which the client loads only for the option `offline`.
    external: [
      './src/client/offline/session/device.ts',
      './src/client/offline/session/encrypted-device.ts',
      './src/client/offline/session/migrating-device.ts',
    ],
    legalComments: 'inline',
    logLevel: 'warning',
  })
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
