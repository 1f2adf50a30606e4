import { Doc } from 'yjs'
import { connect } from '../../../src/client.ts'
import { SkerryProvider } from '../../../src/yjs.ts'
import { load } from '../../browser/pages/dump.ts'

const driver = {
  load,

  /** Opens a storage, and delivers its writes. Resolves to the number of writes that were refused or stay unsent. */
  async deliver(url: string, token: string, offline: string): Promise<number> {
    const client = connect(url, { offline, token, keep: ['texts/*/*'] })
    await client.sync.caughtUp()
    return client.sync.state.refused.length + (await client.close())
  },

  /** Reads a document from the node, without any storage. */
  async textAt(url: string, token: string, path: string): Promise<string> {
    const client = connect(url, { token })
    const doc = new Doc()
    const provider = new SkerryProvider(client, path, doc)
    await provider.whenLoaded
    await provider.destroy()
    await client.close()
    return doc.getText().toJSON()
  },
}

export type ShopDriver = typeof driver

Object.assign(globalThis, { driver })
