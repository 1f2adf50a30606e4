import { expect, onTestFinished } from 'vitest'
import type { Env } from '../../../src/core/env.ts'
import { parseMigrations } from '../../../src/core/merge/merge.ts'
import { Backfill } from '../../../src/features/migrations/backfill.ts'
import { type MigratorOptions, NodeMigrator } from '../../../src/features/migrations/migrator.ts'
import type { MigrationStep, Server } from '../../../src/index.ts'
import type { Store } from '../../../src/store/store.ts'

export const STATUS = {
  from: 'done',
  to: 'status',
  values: [
    [true, 'delivered'],
    [false, 'open'],
    [false, 'failed'],
  ],
}
export const STREET = { from: 'address', to: 'place.street' }
export const PRIORITY = { to: 'priority', default: 'normal' }
export const STEPS = [STATUS, STREET, PRIORITY]
export const RETIRED = [{ ...STATUS, retired: true }]
export const migrations = { 'stops/*': STEPS }

export function refuse(why: string): never {
  throw new Error(why)
}

/** Gives a store these steps for `stops/*`, and returns their backfill, which has not started. */
export function migrate(
  { store, env }: { store: Store; env: Env },
  list: readonly MigrationStep[] = STEPS,
  options: Partial<MigratorOptions> = {},
): Backfill {
  const steps = parseMigrations({ 'stops/*': list }, refuse)
  const now = () => store.time()
  const migrator = new NodeMigrator({ steps, pulled: [], maxDataCharacters: 1e6, now, ...options })
  store.migrator = migrator
  const backfill = new Backfill(store, env, migrator)
  onTestFinished(() => expect(backfill.failure).toBeUndefined())
  return backfill
}

export async function send(from: { store: Store }, to: { store: Store }, paths = ['stops/1']) {
  const entries = await Promise.all(paths.map((path) => from.store.newest(path)))
  return to.store.merge(
    entries.filter((entry) => entry !== undefined),
    { peer: from.store.nodeId },
  )
}

export async function backfilled(node: Server): Promise<void> {
  await expect.poll(() => node.status().fleet[0]!.migrations![0]!.left).toBe(0)
}

export async function stopAt({ state }: Pick<Server, 'state'>, id = 1) {
  return (await state.get(`stops/${id}`))?.data as object | undefined
}
