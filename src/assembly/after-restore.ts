import type { Env } from '../core/env.ts'
import { ActionPause, pauseAfterRestore, type RestoredEnd } from '../state/losses/action-pause.ts'
import type { Engine } from '../store/engine.ts'
import { recordRestore } from '../store/epochs/ancestry.ts'
import { encodeRecord } from '../store/metadata.ts'
import { RECORD } from '../store/records.ts'
import type { Store } from '../store/store.ts'
import { markRestored } from '../sync/retention/recovery/restore.ts'
import { markUnseen } from '../server/devices/records.ts'
import { StoreKeys } from '../server/recovery/keys.ts'

interface RestoredBackup {
  readonly takenMs: number
  /** False if the backup lacks damaged records. */
  readonly isWhole: boolean
  /** Set if the backup has each decision of which its node has told anybody. */
  readonly end?: RestoredEnd | undefined
}

/**
 * Prepares a store that has just been filled from a backup for its recovery from devices and peers. Resolves to true if
 * its node can reopen by itself.
 */
export async function prepareRecovery(
  store: Store,
  engine: Pick<Engine, 'get'>,
  env: Env,
  { takenMs, isWhole, end }: RestoredBackup,
): Promise<boolean> {
  const earlier = new ActionPause(store, env, undefined)
  earlier.refresh()
  // The backup's node may itself have been waiting for its operator.
  const mayReopen = end !== undefined && (earlier.cause ?? 'device') === 'device'
  // The new epoch makes peers compare their entries. The ancestry keeps what the store drops with the old one.
  await recordRestore(store, engine, { isWhole, mayReopen }, () => markRestored(store, takenMs))
  // A resume waits for the devices that the backup knows.
  await markUnseen(store)
  await pauseAfterRestore(store, env)
  // What a restored test copy signs must not count at the original.
  await new StoreKeys(store, env).renew()
  // The node's backup compares this end with its bucket. An end that came with the backup is outdated.
  const name = RECORD.restoredEnd
  await store.saveNotes([mayReopen ? encodeRecord(name, end) : { name }])
  return mayReopen
}
