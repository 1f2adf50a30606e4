import type { Env } from '../../../core/env.ts'
import { pauseAfterRestore } from '../../../state/action-pause.ts'
import type { Engine } from '../../../store/engine.ts'
import type { Store } from '../../../store/store.ts'
import { markRestored } from '../../../sync/retention/recovery/restore.ts'
import { markUnseen } from '../records.ts'
import { StoreKeys } from './keys.ts'
import { Restores } from './restores.ts'

interface RestoredBackup {
  readonly takenMs: number
  /** False if the backup lacks damaged records. */
  readonly isWhole: boolean
}

/** Prepares a store that has just been filled from a backup for its recovery from devices and peers. */
export async function prepareRecovery(
  store: Store,
  engine: Pick<Engine, 'get'>,
  env: Env,
  { takenMs, isWhole }: RestoredBackup,
): Promise<void> {
  await new Restores(store).record(engine, isWhole, () => markRestored(store, takenMs))
  await markUnseen(store)
  await pauseAfterRestore(store, env)
  await new StoreKeys(store, env).renew()
}
