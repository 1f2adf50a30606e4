import type { OfflineHost } from '../host.ts'
import { encryptedName } from '../storage/names.ts'
import { Device as PlainDevice } from './device.ts'
import { EncryptedDatabases } from './encrypted-databases.ts'

/** A client with the option `encryption` loads this in place of `device.ts`, so that no other downloads a cipher. */
export class Device extends PlainDevice {
  constructor(given: OfflineHost) {
    const host = { ...given, name: encryptedName(given.name) }
    super(host, new EncryptedDatabases(host))
  }
}
