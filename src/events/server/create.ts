import { hostname } from 'node:os'
import { skerryError } from '../../core/errors.ts'
import { Coordinator } from '../coordinator.ts'
import { createKeyGenerator } from '../log/key.ts'
import { openEventLog as openLog, type EventLog, type EventLogOptions } from '../log/log.ts'
import type { CoordinatorOptions } from '../options.ts'
import type { EventStorage, ReplicaStore } from '../peers/storage.ts'
import { machineEnv } from '../../server/machine/env.ts'
import type { Engine } from '../../store/engine.ts'
import { machineThreadId } from './thread-id.ts'

/**
 * Makes a coordinator. It places replicas of immutable events on peers, counts their
 * acknowledgements, and repairs missing replicas.
 *
 * @param localStorage where the local copies go: anything with `put(key, event, callback)`, or a
 *   log made by {@link openEventLog}, which can be read back too
 * @throws SKERRY_OPTION_UNKNOWN, SKERRY_OPTION_INVALID
 * @example
 * const coordinator = createCoordinator(storage, { replicationFactor: 3 })
 * coordinator.addPeer({ id: 'n2', hostname: '10.0.0.2' }, { zone: 'b' })
 * coordinator.on('_put', (peer, key, event, callback) => client._put(peer, key, event, callback))
 * await coordinator.put(generateKey(), { hello: 'world' })
 */
export function createCoordinator(
  localStorage: EventStorage | ReplicaStore,
  options: Omit<CoordinatorOptions, 'env'> & Partial<Pick<CoordinatorOptions, 'env'>> = {},
): Coordinator {
  if (typeof (localStorage as EventStorage | undefined)?.put !== 'function') {
    const why = 'give an object with put(), such as the log of openEventLog()'
    throw skerryError('OPTION_INVALID', 'localStorage', typeof localStorage, why)
  }
  return new Coordinator(localStorage, { env: machineEnv, ...options })
}

/** Opens an event log in a storage engine. By default it uses the machine's clock. */
export function openEventLog(
  engine: Engine,
  options: Omit<EventLogOptions, 'env'> & Partial<Pick<EventLogOptions, 'env'>> = {},
): Promise<EventLog> {
  return openLog(engine, { env: machineEnv, ...options })
}

/**
 * Makes an event key that sorts by time and is unique among this machine's processes and threads. The format is that
 * of the library alldata.
 * @example
 * generateKey() // '20130927T005240652508858176'
 */
export const generateKey: () => string = createKeyGenerator({
  env: machineEnv,
  process: machineThreadId(),
  node: hostname(),
})
