import { describe, expect, test } from 'vitest'
import { openPostgresEngine } from '../../../src/features/postgres/store/engine.ts'
import { resolveSettings } from '../../../src/features/postgres/store/options.ts'
import { postgresStore } from '../../../src/postgres.ts'
import { machineEnv } from '../../../src/server/machine/env.ts'
import { engineSuite } from '../../store/suite/engine.ts'
import type { StorePlace } from '../../store/suite/scene.ts'
import { storeSuite } from '../../store/suite/store.ts'
import { overwritesAcrossRestart } from '../../store/overwrite-log-scene.ts'
import { withheldByCopyOf } from '../../store/purge-log-scene.ts'
import { copyStore, newName, timeoutMs, withPostgres } from './scene.ts'

// No copy outlives its engine here, so whatever a test finds after reopening has come from PostgreSQL.

const postgres = withPostgres()
const remove = async (): Promise<void> => undefined

describe('the engine', () => {
  const place = async (name = newName()) => {
    return {
      open: () =>
        openPostgresEngine(machineEnv, resolveSettings(postgres.url, { name, timeoutMs })),
      remove,
    }
  }
  engineSuite({ test, place })
})

describe('the store', () => {
  const place = async (name = newName()): Promise<StorePlace> => ({
    open: (env, options) => postgresStore(postgres.url, { name, timeoutMs }).open(env, options),
    async copy(to = newName()) {
      await copyStore(postgres.url, name, to)
      return place(to)
    },
    remove,
  })
  storeSuite({ test, place })

  test('the overwrite log is kept in PostgreSQL', async () => {
    expect(await overwritesAcrossRestart(await place())).toEqual(['a', 'a'])
  })

  test('the purge log is kept in PostgreSQL', async () => {
    expect(await withheldByCopyOf(await place())).toEqual(['deleted'])
  })
})
