import { describe, expect, test } from 'vitest'
import { type Server } from '../../../src/index.ts'
import { ready, serverOn } from '../postgres/nodes.ts'
import { copyStore, newName, withPostgres } from '../postgres/scene.ts'
import { accept, receiver, refuse } from './receiver.ts'

const listing =
  ({ url }: Server) =>
  async () =>
    (await fetch(`${url}/_skerry/webhooks`)).text()

describe('on PostgreSQL', () => {
  const postgres = withPostgres()

  test('one server sends, and the one that takes over continues with the same id', async () => {
    const [books, name] = [await receiver(), newName()]
    const start = () => serverOn(postgres.url, { name }, { webhooks: { books: books.hook } })
    const [first, second] = [await start(), await start()]
    await second.state.set('a/1', 1)
    await expect.poll(listing(second)).not.toContain('oldest')
    books.respond = refuse
    await first.state.set('a/2', 2)
    await expect.poll(listing(first)).toContain('503')
    await first.close()
    books.respond = accept
    await expect.poll(books.accepted).toEqual(['a/1=1', 'a/2=2'])
    expect(books.requests.at(-1)!.headers['webhook-id']).toBe(
      books.requests[1]!.headers['webhook-id'],
    )
  })

  test('the first server with a webhook stores its position, though another runs the links', async () => {
    const [books, name] = [await receiver(), newName()]
    const without = await serverOn(postgres.url, { name })
    await without.state.set('a/0', 0)
    await serverOn(postgres.url, { name }, { webhooks: { books: books.hook } })
    await without.state.set('a/1', 1)
    await without.close()
    await expect.poll(books.accepted).toEqual(['a/1=1'])
  })

  test('after the database was restored under a running server, its next write arrives', async () => {
    const [books, name, backup] = [await receiver(), newName(), newName()]
    const node = await serverOn(postgres.url, { name }, { webhooks: { books: books.hook } })
    await copyStore(postgres.url, name, backup)
    for (const n of [1, 2, 3]) await node.state.set(`a/${n}`, n)
    await expect.poll(listing(node)).not.toContain('oldest')
    await copyStore(postgres.url, backup, name)
    await expect.poll(listing(node)).toContain('"gap":"lost"')
    await ready(node)
    await node.state.set('a/4', 4)
    await expect.poll(books.accepted).toEqual(['a/1=1', 'a/2=2', 'a/3=3', 'a/4=4'])
  })
})
