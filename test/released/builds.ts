import { execFileSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type * as skerry from '../../src/index.ts'

/** The commits that users run. Both call themselves 0.1.0. */
export const RELEASES = ['2a2224f', '7deacef'] as const

/** The builds lie among the packages, where they find their dependencies. */
const folder = fileURLToPath(new URL('../../node_modules/skerry-released', import.meta.url))

/** Unpacks the bundled builds; vitest does so before each run. */
export default function unpackReleases(): void {
  mkdirSync(folder, { recursive: true })
  execFileSync('tar', [
    'xzf',
    fileURLToPath(new URL('builds.tar.gz', import.meta.url)),
    '-C',
    folder,
  ])
}

/** Loads the main export of an earlier release. */
export async function releasedBuild(commit: (typeof RELEASES)[number] = '2a2224f') {
  return (await import(`${folder}/skerry-${commit}.mjs`)) as typeof skerry
}
