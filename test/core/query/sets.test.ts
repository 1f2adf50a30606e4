import { expect, test } from 'vitest'
import { whereOf } from '../../../src/core/query/words.ts'
import { run } from '../../cli/in-process.ts'
import { connected } from '../../client/connected.ts'
import { tokenOf } from '../../features/files/scene.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { names } from './shop.ts'

test.each([
  ['scan', {}],
  ['index', { 'tasks/*': ['tags:keys'] }],
])(
  'a set is found and grouped by %s, also beside conditions on its object',
  async (source, index) => {
    const { url, state } = await runningNode({ index })
    await state.set('tasks/a', { tags: { bug: true, ui: true } })
    await state.set('tasks/b', {
      tags: { bug: false, ui: null },
      steps: [{ by: { ada: true } }, {}],
    })
    await state.set('tasks/c', { tags: ['bug'] })
    const found = await state.list<{ tags: Record<string, boolean> }>('tasks/*', {
      where: {
        'tags:keys': { has: 'bug' },
        '"tags":keys': { has: 'ui' },
        tags: { exists: true },
        'tags.ui': true,
      },
    })
    expect([names(found), found.source]).toEqual(['a', source])
    expect(names(await state.list('tasks/*', { where: { 'steps.by:keys': { has: 'ada' } } }))).toBe(
      'b',
    )
    expect((await state.count('tasks/*', { groupBy: 'tags:keys' })).groups).toEqual([
      { count: 1 },
      { value: 'bug', count: 2 },
      { value: 'ui', count: 1 },
    ])
    expect(
      (await run(['count', 'tasks/*', '--url', url, '--where', 'tags:keys:has:bug'])).stdout,
    ).toBe('2\n')
  },
)

test.each([{ 'team.ada:keys': { has: '{sub}' } }, { 'team.{sub}:keys': { has: 'ada' } }])(
  'the permission %j grants nothing by a key that is false or null',
  async (where) => {
    const tokenFile = await tokenFileOf({
      ada: [{ verbs: ['read', 'write'], paths: ['tasks/*'], where }],
    })
    const { url, state } = await runningNode({ tokenFile })
    for (const ada of [true, false, null])
      await state.set(`tasks/${ada ?? 'none'}`, { team: { ada: { ada } } })
    const client = connected(url, { token: tokenOf('ada') })
    expect(names(await client.list('tasks/*'))).toBe('true')
    await expect(client.set('tasks/false', { team: { ada: { ada: true } } })).rejects.toMatchObject(
      { status: 403 },
    )
  },
)

test('the suffix is refused where it has no meaning, and is a value without has', async () => {
  const { state } = await runningNode()
  const refusal = { code: 'SKERRY_RANGE_INVALID' }
  for (const options of [
    { where: { 'tags:keys': { ne: 'bug' } } },
    { where: { '$path:keys': { has: 'a' } } },
    { orderBy: 'tags:keys' },
    { orderBy: 'tags:keys:asc' },
    { search: { text: 'bug', fields: ['tags:keys'] } },
  ])
    await expect(state.list('tasks/*', options)).rejects.toMatchObject(refusal)
  await expect(state.count('tasks/*', { sum: 'tags:keys' })).rejects.toMatchObject(refusal)
  await expect(runningNode({ unique: { 'tasks/*': ['tags:keys'] } })).rejects.toThrow('unique')
  expect(whereOf(['kind:keys'])).toEqual({ kind: { in: ['keys'] } })
})
