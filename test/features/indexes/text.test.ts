import { expect, test } from 'vitest'
import { runThrough } from '../../../src/core/backlog.ts'
import { TextIndex } from '../../../src/core/query/text-index.ts'
import { TextSearch } from '../../../src/core/query/text-search.ts'
import { invalidRange } from '../../../src/core/query/words.ts'
import { diagnoseIndexes } from '../../../src/features/indexes/findings.ts'
import { Indexes } from '../../../src/features/indexes/indexes.ts'
import type { ServerOptions } from '../../../src/index.ts'
import { machineEnv as env } from '../../../src/server/machine/env.ts'
import { queryOf } from '../../../src/state/reads/range.ts'
import { scratchDir } from '../../cli/command.ts'
import { names } from '../../core/query/shop.ts'
import { runningNode } from '../../server/running.ts'

const textIndex = { 'a/*': ['name'] }
const search = { text: 'tea', fields: ['name'] }

test('a text index serves its own fields and narrower globs, after a restart and a delete by glob too', async () => {
  const options: ServerOptions = {
    memory: false,
    data: scratchDir(),
    textIndex: { 'a/*/*': ['name'] },
    index: { 'a/*/*': ['name'] },
  }
  const before = await runningNode(options)
  await before.state.set('a/x/1', { name: 'Tea' })
  await before.state.set('a/y/2', { name: 'Teapot' })
  await before.state.set('a/y/3', { notes: 'Tea' })
  await before.close()
  const { state } = await runningNode(options)
  const found = async (glob: string, fields = ['name']) => {
    const list = await state.list(glob, { search: { ...search, fields } })
    return `${names(list)} by ${list.source}`
  }
  expect(await found('a/*/*')).toBe('1 2 by index')
  expect(await found('a/y/*')).toBe('2 by index')
  expect(await found('a/y/*', ['name', 'notes'])).toBe('3 2 by scan')
  await state.delete('a/x/*')
  expect(await found('a/*/*')).toBe('2 by index')
})

test('a search that pauses sees the index as it was at its start', () => {
  const index = new TextIndex(['name'])
  for (const path of ['changed', 'deleted']) index.set(path, ['tea'])
  const job = index.find(new TextSearch(search, invalidRange))
  job.next()
  for (const path of ['changed', 'added']) index.set(path, ['green tea'])
  index.set('deleted', undefined)
  expect([...runThrough(job).ranked].flatMap((each) => each?.path ?? [])).toEqual([
    'changed',
    'deleted',
  ])
})

test('a text index frees the words of replaced texts, and is reported once it outgrows its memory', async () => {
  const { store, state } = await runningNode()
  const indexes = new Indexes({ store, env, textIndex, maxBytes: 6e6 })
  const article = (n: number) => ({ name: `tea ${n}${'x'.repeat(50_000)}` })
  for (let n = 0; n < 60; n++) {
    await state.set('a/1', article(n))
    // Writes in memory never yield to a rebuild that has paused.
    await expect.poll(() => indexes.status()[0]!.state).toBe('ready')
  }
  const paths: string[] = []
  await indexes.each('a/*', queryOf({ search }), [], ({ path }) => paths.push(path))
  expect(paths).toEqual(['a/1'])
  for (let n = 0; n < 60; n++) await state.set(`a/${n}`, article(n))
  expect(indexes.status()).toMatchObject([{ text: true, state: 'too-large' }])
  expect(indexes.serves('a/*', queryOf({ search }))).toBe(false)
  expect(diagnoseIndexes(indexes.status()).findings![0]!.says).toContain('text index of a/*')
})
