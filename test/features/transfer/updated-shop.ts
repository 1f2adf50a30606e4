import { readFileSync, writeFileSync } from 'node:fs'
import type { Server, ServerOptions } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { runningNode } from '../../server/running.ts'

export const LAMP = { id: 1, name: 'Lamp', price: 10, left: 9, sizes: { m: 3, l: 4 } }
export const MUG = { id: 2, name: 'Mug', price: 4, left: 30, hidden: false }

/** Two articles. One lamp was sold, so `left` is a count there. */
export async function shop(options: ServerOptions = {}) {
  const { url, state, store } = await runningNode(options)
  await state.set('articles/1', { ...LAMP, left: 10 })
  await state.set('articles/2', MUG)
  await state.add('articles/1', { left: -1 })
  const file = `${scratchDir()}/articles`
  const command = (text: string, ...flags: string[]) => {
    writeFileSync(file, text)
    return ['import', file, '--into', 'articles/*', '--url', url, ...flags]
  }
  const held = async () =>
    (await state.list('articles/*', { orderBy: '$path' })).map(({ data }) => data)
  return { url, state, store, command, held }
}

export const PRICES = 'id,price\n1,12\n2,4\n3,7\n'

/** Exports the articles, and returns the text with the mug renamed. */
export async function editedExport(url: string, name: string, ...flags: string[]) {
  const file = `${scratchDir()}/${name}`
  await run(['export', file, '--key', 'articles/*', '--url', url, ...flags])
  return readFileSync(file, 'utf8').replace('Mug', 'Cup')
}

/** Runs a write before each batch request that reaches the node. */
export function beforeBatches({ text }: Server['state'], write: () => Promise<unknown>): void {
  const performAll = text.performAll.bind(text)
  text.performAll = (...args) => write().then(() => performAll(...args))
}
