import type { OfflineHost } from '../../../src/client/offline/host.ts'
import { EncryptedDatabases } from '../../../src/client/offline/session/encrypted-databases.ts'
import type { OpenEngine } from '../../../src/client/offline/storage/engine.ts'
import { encryptedName } from '../../../src/client/offline/storage/names.ts'
import { system } from '../../../src/client/system.ts'

export const KEY = { key: () => new Uint8Array(32).fill(7) }

/** Opens storages as a client with the option `encryption` does. */
export function sealed(
  where: Partial<Pick<OfflineHost, 'storage' | 'directory'>> = {},
): OpenEngine {
  return (plain) => {
    const name = encryptedName(plain)
    const host = { ...where, platform: system, name, encryption: KEY } as unknown as OfflineHost
    return new EncryptedDatabases(host).connect(name)((engine) => Promise.resolve(engine))
  }
}
