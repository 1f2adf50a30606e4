import { execFileSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type * as account from '../../src/account.ts'
import type * as client from '../../src/client.ts'
import type * as cluster from '../../src/cluster.ts'
import type * as skerry from '../../src/index.ts'
import type * as postgres from '../../src/postgres.ts'

/** The commits that call themselves 0.1.0. They know neither queries nor counts. */
export const FIRST_RELEASES = ['2a2224f', '7deacef'] as const

/** The commits that users run. README.md gives their versions. */
export const RELEASES = [
  ...FIRST_RELEASES,
  'af1b43ed',
  'd35538e8',
  '26987e77',
  'f2f22282',
  '5e9ff9c4',
  '4de540a1',
  'c3c8d1a7',
  'abd2df5e',
] as const

/** A release from 0.2.0 on. */
export type LaterRelease = Exclude<(typeof RELEASES)[number], (typeof FIRST_RELEASES)[number]>

/** The builds lie among the packages, where they find their dependencies. */
const folder = fileURLToPath(new URL('../../node_modules/skerry-released', import.meta.url))

/** Unpacks the bundled builds; vitest does so before each run. */
export default function unpackReleases(): void {
  mkdirSync(folder, { recursive: true })
  for (const parent of ['.', ...RELEASES.slice(RELEASES.indexOf('d35538e8'))]) {
    const archive = fileURLToPath(new URL(`${parent}/builds.tar.gz`, import.meta.url))
    execFileSync('tar', ['xzf', archive, '-C', folder])
  }
}

/** Loads the main export of an earlier release. */
export async function releasedBuild(commit: (typeof RELEASES)[number] = '2a2224f') {
  return (await import(`${folder}/skerry-${commit}.mjs`)) as typeof skerry
}

/** Loads `skerry/client` of a release from 0.2.0 on. */
export async function releasedClient(commit: LaterRelease = 'af1b43ed') {
  return (await import(`${folder}/client-${commit}.mjs`)) as typeof client
}

/** Loads `skerry/account` of 0.8.0. */
export async function releasedAccount() {
  return (await import(`${folder}/account-abd2df5e.mjs`)) as typeof account
}

/** Loads `skerry/postgres` of 0.2.0, the first release that has it, or of one from 0.4.0 on. */
export async function releasedPostgres(
  commit: 'd35538e8' | 'f2f22282' | '5e9ff9c4' | '4de540a1' | 'c3c8d1a7' | 'abd2df5e' = 'd35538e8',
) {
  return (await import(`${folder}/postgres-${commit}.mjs`)) as typeof postgres
}

/** Loads `skerry/cluster` of 0.2.0, or of a release from 0.5.0 on. */
export async function releasedCluster(
  commit: 'd35538e8' | '5e9ff9c4' | '4de540a1' | 'c3c8d1a7' | 'abd2df5e' = 'd35538e8',
) {
  return (await import(`${folder}/cluster-${commit}.mjs`)) as typeof cluster
}
