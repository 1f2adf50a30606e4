import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type * as account from '../../src/account.ts'
import type * as client from '../../src/client.ts'
import type * as skerry from '../../src/index.ts'
import type * as postgres from '../../src/postgres.ts'

/** The commits of 0.8.0 and 0.9.0. README.md says what each is kept for. */
const BUILDS = ['abd2df5e', 'c1dcbf44'] as const

type Commit = (typeof BUILDS)[number]

/** The builds lie among the packages, where they find their dependencies. */
const folder = fileURLToPath(new URL('../../node_modules/skerry-released', import.meta.url))

/** Unpacks the bundled builds; vitest does so before each run. */
export default function unpackReleases(): void {
  mkdirSync(folder, { recursive: true })
  for (const commit of BUILDS) {
    const archive = fileURLToPath(new URL(`${commit}/builds.tar.gz`, import.meta.url))
    execFileSync('tar', ['xzf', archive, '-C', folder])
  }
  // 0.8.0 imports the default export of range-parser 1.
  cpSync(`${folder}/../range-parser-1`, `${folder}/abd2df5e/node_modules/range-parser`, {
    recursive: true,
  })
}

/** Loads the main export of an earlier release. */
export async function releasedBuild(commit: Commit) {
  return (await import(`${folder}/skerry-${commit}.mjs`)) as typeof skerry
}

/** Loads `skerry/client` of an earlier release. */
export async function releasedClient(commit: Commit) {
  return (await import(`${folder}/client-${commit}.mjs`)) as typeof client
}

/** Loads `skerry/account` of 0.9.0. */
export async function releasedAccount() {
  return (await import(`${folder}/account-c1dcbf44.mjs`)) as typeof account
}

/** Loads `skerry/postgres` of 0.9.0. */
export async function releasedPostgres() {
  return (await import(`${folder}/postgres-c1dcbf44.mjs`)) as typeof postgres
}
