import * as Y from 'yjs'
import type { Client } from '../../../src/client.ts'
import type { Server } from '../../../src/index.ts'
import { type ProviderOptions, SkerryProvider } from '../../../src/yjs.ts'
import { connected } from '../connected.ts'

export const PATH = 'texts/1'
export const GLOB = 'texts/1/*'

/** Attaches a Y.Doc, and records the codes of its provider's events. */
export function attach(client: Client, options?: ProviderOptions, doc = new Y.Doc()) {
  const provider = new SkerryProvider(client, PATH, doc, options)
  const text = doc.getText('body')
  const [errors, closed] = [[] as string[], [] as string[]]
  provider.on('error', ({ code }) => errors.push(code))
  provider.on('closed', ({ code }) => closed.push(code))
  const type = (words: string) => text.insert(text.length, words)
  const save = (words: string) => {
    type(words)
    return provider.flush()
  }
  return { doc, provider, text, errors, closed, type, save, read: () => text.toJSON() }
}

export async function open(...given: Parameters<typeof attach>) {
  const editor = attach(...given)
  await editor.provider.whenLoaded
  if (given[0].sync.state.online) await editor.provider.whenSynced
  return editor
}

/** Stores each word in a sealed entry of its own. */
export async function append(client: Client, ...words: string[]): Promise<void> {
  for (const word of words) {
    const { provider, type } = await open(client)
    type(word)
    await provider.destroy()
  }
}

/** The text that a new device reads. */
export async function textAt({ url }: Server, token?: string): Promise<string> {
  const client = connected(url, token ? { token } : {})
  const { read } = await open(client)
  await client.close()
  return read()
}
