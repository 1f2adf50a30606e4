import { describe, expect, test } from 'vitest'
import { runningNode } from '../server/running.ts'

// Calls that worked with a release, and that a later feature could break.

async function withNotes() {
  const { url, state } = await runningNode()
  await state.set('notes/1', { n: 1 })
  const send = (method: string, target: string, data?: unknown) =>
    fetch(`${url}/${target}`, {
      method,
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(data),
    })
  return { state, send }
}

describe.each(['search', 'searchFields', 'typos'])('the parameter %s', (name) => {
  const options = { [name]: 'tea' }

  test('is ignored by writes that name their entries', async () => {
    const { state, send } = await withNotes()
    for (const [method, path, data] of [
      ['POST', 'notes/2', { n: 1 }],
      ['PATCH', 'notes/2', { n: 2 }],
      ['POST', 'notes/*', { n: 3 }],
      ['POST', '_skerry/batch', [{ op: 'set', path: 'notes/4', data: { n: 4 } }]],
      ['DELETE', 'notes/1', undefined],
    ] as const)
      expect((await send(method, `${path}?${name}=tea`, data)).ok, `${method} ${path}`).toBe(true)
    await state.set('notes/5', { n: 5 }, options)
    await state.batch([{ op: 'set', path: 'notes/6', data: { n: 6 } }], options)
    const notes = await state.list<{ n: number }>('notes/*', { orderBy: 'n' })
    expect(notes.map(({ data }) => data.n)).toEqual([2, 3, 4, 5, 6])
  })

  test('is refused by writes that would change a whole glob', async () => {
    const { state, send } = await withNotes()
    const deleteAll = { op: 'delete', path: 'notes/*' } as const
    const refusal = { code: 'SKERRY_CONDITION_INVALID' }
    for (const [method, path, data] of [
      ['DELETE', 'notes/*', undefined],
      ['DELETE', '_skerry/history/notes/*', undefined],
      ['POST', '_skerry/batch', [deleteAll]],
      ['POST', '_skerry/revert', { key: 'notes/*', since: new Date(0) }],
      ['POST', '_skerry/recover', { from: 'north' }],
    ] as const) {
      const response = await send(method, `${path}?${name}=tea`, data)
      expect(await response.json(), path).toMatchObject(refusal)
    }
    await expect(state.batch([deleteAll], options)).rejects.toMatchObject(refusal)
    await expect(state.text.perform(deleteAll, options)).rejects.toMatchObject(refusal)
    expect(await state.keys()).toEqual(['notes/1'])
  })
})
