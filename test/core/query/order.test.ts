import { expect, test } from 'vitest'
import { run } from '../../cli/in-process.ts'
import { connected } from '../../client/connected.ts'
import { runningNode } from '../../server/running.ts'
import { names } from './shop.ts'

interface Task {
  priority: number
  due?: number | null
}

const orderBy = 'priority:desc,due:asc'

async function board() {
  const node = await runningNode({ index: { 'tasks/*': ['priority', 'due'] } })
  const tasks = {
    a: '{"priority":1,"due":1}',
    b: '{"priority":2,"due":9007199254740993}',
    c: '{"priority":2,"due":9007199254740992}',
    d: '{"priority":2,"due":null}',
    e: '{"priority":2}',
  }
  for (const [id, json] of Object.entries(tasks)) await node.state.text.set(`tasks/${id}`, json)
  return node
}

test('each interface pages through missing values, null and long integers', async () => {
  const { url, state } = await board()
  const client = connected(url)
  const all = await client.list<Task>('tasks/*', { orderBy })
  expect(names(all)).toBe('e d c b a')
  let query = `?orderBy=${orderBy}&limit=1`
  for (const [at, { index }] of all.entries()) {
    const options = { orderBy, limit: 1, after: all[at - 1] }
    const response = await fetch(`${url}/tasks/*${query}`)
    query = /<(.*)>/.exec(response.headers.get('link') ?? '')?.[1] ?? ''
    expect(names(await response.json())).toBe(index)
    expect(names(await client.list('tasks/*', options))).toBe(index)
    expect(names(await state.list('tasks/*', options))).toBe(index)
  }
  const { stdout } = await run(['list', 'tasks/*', '--url', url, '--order-by', orderBy])
  expect(stdout).toMatch(/tasks\/e.*tasks\/d.*tasks\/c.*tasks\/b.*tasks\/a/s)
})

test('watches whose cursors differ only in the second value have their own lists', async () => {
  const client = connected((await board()).url)
  const watches = [null, 5].map((due) =>
    client.watch('tasks/*', {
      orderBy,
      after: { path: 'tasks/0', created: 1n, data: { priority: 2, due } },
    }),
  )
  await expect.poll(() => watches.map(({ value }) => names(value))).toEqual(['d c b a', 'c b a'])
})

test('a mistaken order is refused, or gets a hint', async () => {
  const { url, state } = await board()
  const client = connected(url)
  const mistakes: [object, string][] = [
    [{ orderBy: ['priority', 'due'] }, orderBy],
    [{ orderBy: 'priority:down' }, orderBy],
    [{ orderBy: 'priority,due:asc' }, orderBy],
    [{ orderBy: 'priority:desc,due' }, orderBy],
    [{ orderBy: 'due:asc,"due":desc' }, 'each field once'],
    [{ orderBy: 'a:asc,b:asc,c:asc,d:asc,e:asc' }, 'at most 4'],
    [{ orderBy, order: 'asc' }, 'already has the directions'],
  ]
  for (const [options, advice] of mistakes)
    await expect(client.list('tasks/*', options)).rejects.toThrow(advice)
  const after = { path: 'tasks/a', created: 1n }
  await expect(state.text.list('tasks/*', { orderBy, after })).rejects.toThrow(
    'use an entry of a list in this order',
  )
  expect((await client.list('tasks/*', { orderBy: 'priority,due' })).hints![0]).toContain(orderBy)
  // @ts-expect-error -- a task has no rank
  const { hints } = await client.list<Task>('tasks/*', { orderBy: 'rank:asc,date:asc' })
  expect(hints).toHaveLength(2)
})

test.each(['a:asc,b:asc,c:desc', 'a:desc,b:desc,c:asc', 'a:asc,b:desc'])(
  'pages of an index by %s have each entry once, also among many equal values',
  async (orderBy) => {
    const { state } = await runningNode({ index: { 'indexed/*': ['a', 'b', 'c'] } })
    for (const list of ['indexed', 'plain'])
      for (let c = 10; c < 46; c++) await state.set(`${list}/${c}`, { a: c % 2, b: c % 3, c })
    const paged = [...(await state.list('indexed/*', { orderBy, limit: 2 }))]
    for (let page = 0; page < 18; page++)
      paged.push(...(await state.list('indexed/*', { orderBy, limit: 2, after: paged.at(-1) })))
    expect(names(paged)).toBe(names(await state.list('plain/*', { orderBy })))
  },
)
