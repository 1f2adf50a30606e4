import { existsSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Plugin } from 'vitest/config'

const root = fileURLToPath(new URL('..', import.meta.url))

/**
 * Resolves imports of sources to their compiled files in `dist/`, which Node then loads by itself. Vitest would compile
 * each module again, and turn each use of an import into the call of a getter. Needs a current build.
 */
export const builtSources = {
  name: 'built sources',
  enforce: 'pre',
  resolveId(source: string, importer: string | undefined) {
    if (importer === undefined || !/^\..*\.ts$/.test(source)) return undefined
    const path = relative(root, join(dirname(importer), source))
    const built = join(root, 'dist', path.replace(/\.ts$/, '.js'))
    // Bundles have no source map, and export nothing.
    return existsSync(`${built}.map`) ? built : undefined
  },
} satisfies Plugin
