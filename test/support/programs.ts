import { build, type Plugin } from 'esbuild'
import { randomUUID } from 'node:crypto'
import { rename } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('../..', import.meta.url))
const REQUIRE =
  "import { createRequire as requireOf } from 'node:module'; const require = requireOf(import.meta.url)"

/** The machine code of LevelDB is found beside the files of its package. */
const machineCode: Plugin = {
  name: 'machine code',
  setup: (builds) =>
    builds.onResolve({ filter: /^\.\/binding$/ }, ({ importer }) =>
      importer.includes('classic-level')
        ? { path: 'classic-level/binding.js', external: true }
        : undefined,
    ),
}

/** Two folders below the package, whose own name the sources resolve. The next run writes over what is there. */
const folder = join(root, 'coverage', 'programs')
const bundles = new Map<string, Promise<string>>()

/**
 * Bundles a program for processes of Node, with all that it imports. From the sources each process would take a second
 * to compile them anew.
 * @param path of its file, below the package
 */
export function bundledProgram(path: string): Promise<string> {
  const known = bundles.get(path) ?? bundled(path)
  bundles.set(path, known)
  return known
}

async function bundled(path: string): Promise<string> {
  const outfile = join(folder, `${basename(path, '.ts')}.mjs`)
  // Replace the file in one step, since other workers may be starting it.
  const draft = `${outfile}.${randomUUID()}`
  await build({
    ...{ absWorkingDir: root, entryPoints: [path], outfile: draft, bundle: true, format: 'esm' },
    ...{
      platform: 'node',
      external: ['skerry', 'msgpackr-extract', 'jsonc-parser'],
      plugins: [machineCode],
    },
    ...{ banner: { js: REQUIRE }, logLevel: 'warning' },
  })
  await rename(draft, outfile)
  return outfile
}
