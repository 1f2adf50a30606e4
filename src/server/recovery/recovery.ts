import type { Env } from '../../core/env.ts'
import type { ActionPause } from '../../state/losses/action-pause.ts'
import { Ancestry } from '../../store/epochs/ancestry.ts'
import type { Store } from '../../store/store.ts'
import type { SyncContext } from '../../sync/link/context.ts'
import type { SyncExtension } from '../../sync/link/extension.ts'
import type { Logger } from '../log.ts'
import { StoreKeys } from './keys.ts'
import { PeerWitnesses } from './peer-witnesses.ts'
import { type KnownDevices, Reopening } from './reopening.ts'
import { Witnesses } from './witnesses.ts'

interface RecoveryParts {
  readonly store: Store
  readonly env: Env
  readonly logger: Logger
  readonly pause: ActionPause
  readonly devices: () => KnownDevices
}

/** The parts by which a node learns of a loss, and reopens after one. Devices, links and backups share them. */
export class Recovery {
  readonly ancestry: Ancestry
  readonly keys: StoreKeys
  readonly pause: ActionPause
  readonly witnesses: Witnesses
  readonly reopening: Reopening
  /** Logs a failure of the store that must not fail a request. */
  readonly failed: (error: unknown) => void

  constructor(parts: RecoveryParts) {
    const { store, env, logger, pause } = parts
    const failed = (err: unknown) =>
      logger.warn({ err }, 'the records for a recovery from devices are unavailable')
    this.failed = failed
    this.pause = pause
    this.ancestry = new Ancestry(store, failed)
    this.keys = new StoreKeys(store, env)
    this.witnesses = new Witnesses(store, this.keys, pause, failed)
    this.reopening = new Reopening({ ...parts, ancestry: this.ancestry, failed })
  }

  /** Makes the extension by which linked nodes are each other's witnesses. */
  createExtension(context: SyncContext): SyncExtension {
    return new PeerWitnesses(context, this.witnesses)
  }
}
