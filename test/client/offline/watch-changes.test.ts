import { expect, test } from 'vitest'
import { Answers } from '../../../src/client/offline/replica/answers.ts'
import { Overlay } from '../../../src/client/offline/replica/overlay.ts'
import { Selector } from '../../../src/client/offline/replica/selector.ts'
import { EntryTable } from '../../../src/client/offline/replica/table.ts'
import type { ListQuery } from '../../../src/core/query/options.ts'
import { targetOf } from '../../../src/core/query/target.ts'
import { runningNode } from '../../server/running.ts'
import { tablet } from './tablet.ts'

test.each<[string, ListQuery]>([
  ['a sorted list', { where: { n: { gte: 0 } }, orderBy: 'n' }],
  ['a full window', { orderBy: 'n', limit: 1500 }],
])('a change in %s reads few of its entries', (_, options) => {
  const table = new EntryTable(() => 0)
  const answers = new Answers(table, new Overlay(table))
  const read = new Set<string>()
  const set = (path: string, n: number) => {
    const version = { path, created: 1n, updated: 0n, data: '', node: 'n', atMs: 0 }
    const get = () => {
      read.add(path)
      return JSON.stringify({ n })
    }
    table.set(path, Object.defineProperty(version, 'data', { get }))
  }
  for (let n = 0; n < 2000; n++) set(`a/${n}`, n)
  const selector = new Selector(targetOf('a/*', options), table)
  table.cover(new Selector('a/*', table))
  const before = answers.find(selector)
  set('a/7', 1000.5)
  read.clear()
  const { versions } = answers.update(selector, before, new Set(['a/7']))
  expect(read.size).toBeLessThan(20)
  expect(versions.findIndex(({ path }) => path === 'a/7')).toBe(1000)
})

test.each([30, 1200])(
  'in a list of %i, the entries that a change does not touch keep their identity',
  async (length) => {
    const node = await runningNode()
    await Promise.all(Array.from({ length }, (_, n) => node.state.set(`a/${n}`, { n })))
    const client = await tablet({ keep: ['a/*'] }).visit(node)
    const watch = client.watch<{ n: number }>('a/*', { orderBy: 'n' })
    await expect.poll(() => watch.value?.length).toBe(length)
    const before = new Set(watch.value)
    await node.state.batch([
      { op: 'set', path: 'a/3', data: { n: length } },
      { op: 'delete', path: 'a/10' },
      { op: 'set', path: 'a/new', data: { n: -1 } },
    ])
    await expect.poll(() => watch.value![0]!.index).toBe('new')
    expect(watch.value).toEqual([...(await client.list('a/*', { orderBy: 'n' }))])
    const renewed = watch.value!.filter((entry) => !before.has(entry))
    expect(renewed.map(({ index }) => index)).toEqual(['new', '3'])
  },
)

test.each([200, 2000])(
  'an edit that keeps its place among %i entries reads few paths',
  (length) => {
    const table = new EntryTable(() => 0)
    const answers = new Answers(table, new Overlay(table))
    const read = new Set<string>()
    const set = (path: string, data: string) => {
      const version = { path, created: 1n, updated: 0n, data, node: 'n', atMs: 0 }
      const get = () => {
        read.add(path)
        return path
      }
      table.set(path, Object.defineProperty(version, 'path', { get }))
    }
    for (let n = 0; n < length; n++) set(`a/${n}`, '0')
    const selector = new Selector('a/*', table)
    table.cover(selector)
    const before = answers.find(selector)
    set('a/7', '1')
    read.clear()
    const { versions } = answers.update(selector, before, new Set(['a/7']))
    expect(read.size).toBeLessThan(20)
    expect(versions).toEqual(answers.find(selector).versions)
  },
)
