import { expect, test } from 'vitest'
import type { Client, Entry } from '../../src/client.ts'
import { scratchDir } from '../cli/command.ts'
import { runningNode } from '../server/running.ts'
import { connected } from './connected.ts'

type Article = { price: number; tags: string[] }

/** Does the worst that an app can do: reorders each array, and overwrites each field. */
function scramble(value: unknown): void {
  if (typeof value !== 'object' || value === null) return
  for (const part of Object.values(value)) scramble(part)
  if (Array.isArray(value)) value.reverse().pop()
  else for (const name of Object.keys(value)) Reflect.set(value, name, 'scrambled')
}

const textOf = (list: readonly Entry<Article>[] = []) =>
  list.map(({ index, data }) => `${index} ${data.price} ${data.tags.join()}`).join('; ')

test.each(['embedded', 'online', 'offline', 'keep'])(
  'an app that changes a watched list corrupts neither its next value nor another watch: %s',
  async (mode) => {
    const node = await runningNode()
    for (const [price, name] of ['chair', 'lamp', 'mug'].entries())
      await node.state.set(`articles/${name}`, { price, tags: ['a', 'b'] })
    const offline = {
      offline: true,
      directory: scratchDir(),
      keep: mode === 'keep' ? ['articles/*'] : [],
    }
    const source =
      mode === 'embedded'
        ? (node.state as unknown as Client)
        : connected(node.url, mode === 'online' ? {} : offline)
    let seen = ''
    source.watch<Article>('articles/*', (list) => {
      seen = textOf(list)
      scramble(list)
    })
    const other = source.watch<Article>('articles/*')
    await expect.poll(() => seen).toBe('mug 2 a,b; lamp 1 a,b; chair 0 a,b')
    scramble(await source.list('articles/*'))
    await node.state.patch('articles/mug', { price: 5 })
    const right = 'mug 5 a,b; lamp 1 a,b; chair 0 a,b'
    await expect.poll(() => seen).toBe(right)
    expect([textOf(other.value), textOf(await source.list('articles/*'))]).toEqual([right, right])
  },
)

test('an app that changes the sync state or an error does not change what a retry sends', async () => {
  let isOpen = false
  const write = () => {
    if (!isOpen) throw new Error('closed')
  }
  const node = await runningNode({ filters: { 'sales/*': { write } } })
  const client = connected(node.url, { offline: true, directory: scratchDir() })
  await client.sync.caughtUp()
  await client.set('sales/1', { cents: [1, 2] }).catch(scramble)
  await expect.poll(() => client.sync.state.refused).toHaveLength(1)
  scramble([client.sync.state.refused, client.sync.state.rights, await client.get('sales/1')])
  isOpen = true
  await client.sync.retry()
  await expect.poll(() => node.state.get('sales/1')).toMatchObject({ data: { cents: [1, 2] } })
})
