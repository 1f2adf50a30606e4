import { type Client, connect, type FileReference } from '../../../src/client.ts'
import { deviceStorageSuite } from '../../../src/testing/device-storage.ts'
import { KEY, sealed } from '../../client/offline/sealed.ts'

let client: Client | undefined

const driver = {
  /** @param secret true for a key, or a passphrase */
  async open(url: string, secret: boolean | string): Promise<void> {
    await client?.close()
    const encryption = typeof secret === 'string' ? { passphrase: () => secret } : KEY
    client = connect(url, { offline: 'app', keep: ['visits/*'], ...(secret && { encryption }) })
  },
  caughtUp: () => client!.sync.caughtUp(),
  async report(path: string, text: string, picture: string): Promise<FileReference> {
    const photo = await client!.files.put(new Blob([picture]))
    await client!.set(path, { text, photo })
    return photo
  },
  sell: (length: number) => Promise.all(Array.from({ length }, () => client!.push('sales/*', 1))),
  unsentFiles: async () => client!.sync.state.files.unsent,
  close: () => client!.close(),
  find: async (text: string) => (await client!.list('visits/*', { where: { text } })).length,
  async conformance(): Promise<number> {
    const runs: Promise<void>[] = []
    deviceStorageSuite({ test: (_name, body) => runs.push(body()), storage: sealed() })
    return (await Promise.all(runs)).length
  },
}

export type EncryptionDriver = typeof driver

Object.assign(globalThis, { driver })
