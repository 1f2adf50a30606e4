import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { createServer, type Server } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { releasedBuild } from '../../released/builds.ts'
import { runningNode } from '../../server/running.ts'
import { beforeBatches, editedExport, LAMP, MUG, PRICES, shop } from './updated-shop.ts'

test('without a terminal, an import removes fields only with --yes', async () => {
  const { command, held } = await shop()
  const { code, stderr } = await run(command(PRICES))
  expect([code, stderr]).toEqual([1, expect.stringMatching(/removes the fields.*add --yes/s)])
  expect(await held()).toEqual([LAMP, MUG])
  expect(await run(command(PRICES, '--yes'))).toMatchObject({ code: 0 })
  expect((await held())[0]).not.toHaveProperty('name')
})

test.for(['all.ndjson', 'all.ndjson.gz', 'all.csv'])(
  'an empty export does not replace the entries in %s',
  async (name) => {
    const { url, state } = await runningNode()
    const file = `${scratchDir()}/${name}`
    const exportAll = () => run(['export', file, '--url', url])
    expect(await exportAll()).toMatchObject({ code: 0 })
    expect(await exportAll()).toMatchObject({ code: 0 })
    await state.set('tasks/1', { done: true })
    expect(await exportAll()).toMatchObject({ code: 0 })
    const lastCopy = readFileSync(file)
    await state.delete('tasks/1')
    const { code, stderr } = await exportAll()
    expect([code, stderr]).toEqual([1, expect.stringContaining('no entries to export')])
    expect(readFileSync(file)).toEqual(lastCopy)
  },
)

test('an import does not write unchecked to an entry that keeps changing', async () => {
  const { state, command, held } = await shop()
  beforeBatches(state, () => state.add('articles/1', { left: -1 }))
  const args = command('id,note\n1,new\n', '--update')
  expect((await run(args)).stderr).toContain('entries keep changing; --yes')
  expect((await held())[0]).not.toHaveProperty('note')
  expect(await run([...args, '--yes'])).toMatchObject({ code: 0 })
  expect((await held())[0]).toHaveProperty('note')
})

test.for([[], ['--times'], ['--no-times']])(
  'a table that was exported with %j undoes no later write',
  async (flags) => {
    const { url, state, command } = await shop()
    const table = await editedExport(url, 'articles.csv', ...flags)
    expect(table.includes('$updated')).toBe(!flags.includes('--no-times'))
    await state.patch('articles/1', { name: 'Desk lamp' })
    expect(await run(command(table, '--update'))).toMatchObject({ code: 1 })
    expect((await state.get('articles/1'))?.data).toMatchObject({ name: 'Desk lamp' })
  },
)

test.for([['**'], []])(
  'a lone node that shares %j leaves out an entry whose tombstone it has purged',
  async (keys) => {
    const { url, state, store } = await runningNode()
    const file = `${scratchDir()}/all.ndjson`
    await state.set('notes/gone', 1)
    await run(['export', file, '--url', url])
    await state.delete('notes/gone')
    expect(await store.collect({ waitFor: [], expired: 0n, keys, linked: false })).toBe(1)
    const answer = await fetch(`${url}/_skerry/import`, {
      method: 'POST',
      body: readFileSync(file),
    })
    expect(await answer.json()).toMatchObject({ leftOut: ['notes/gone'] })
    const { code, stderr } = await run(['import', file, '--url', url])
    expect([code, stderr]).toEqual([1, expect.stringContaining('left out\tnotes/gone')])
    expect(await state.keys('notes/*')).toEqual([])
    expect(await run(['import', file, '--revive', '--url', url])).toMatchObject({ code: 0 })
    expect(await state.keys('notes/*')).toEqual(['notes/gone'])
  },
)

test.for([
  ['this release', ['notes/gone']],
  ['0.8.0', ['notes/gone', 'notes/other']],
] as const)('after a purge by %s and a restart, an import leaves out %j', async ([by, leftOut]) => {
  const data = scratchDir()
  const file = `${scratchDir()}/all.ndjson`
  const source = await runningNode()
  for (const path of ['notes/gone', 'notes/other']) await source.state.set(path, 1)
  await run(['export', file, '--url', source.url])
  const purge = async ({ state, store }: Server, path: string) => {
    await state.set(path, 2)
    await state.delete(path)
    expect(await store.collect({ waitFor: [], expired: 0n, keys: ['**'], linked: false })).toBe(1)
  }
  const create = by === '0.8.0' ? (await releasedBuild('abd2df5e')).createServer : createServer
  const before = await create({ port: 0, data })
  await purge(before, 'notes/gone')
  await before.close()
  const node = await runningNode({ memory: false, data })
  await purge(node, 'drafts/1')
  const { stderr } = await run(['import', file, '--url', node.url])
  expect(stderr.match(/(?<=left out\t).*/g)).toEqual(leftOut)
})
