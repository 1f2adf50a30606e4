import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { releasedBuild } from '../released/builds.ts'
import { scratchDir } from './command.ts'
import { run } from './in-process.ts'

/** Starts a node with one article, and returns commands that an old node could misread. */
async function shopOf(commit: '5e9ff9c4' | 'abd2df5e') {
  const node = await (await releasedBuild(commit)).createServer({ port: 0, memory: true })
  onTestFinished(() => node.close())
  await node.listen()
  await node.state.set('articles/tea', { tags: { green: true } })
  const [entries, table] = ['entries.ndjson', 'table.csv'].map((name) => join(scratchDir(), name))
  writeFileSync(entries!, '{"path":"articles/pot","created":1,"updated":0,"data":{}}\n')
  writeFileSync(table!, 'id,name\ncup,Cup\n')
  const commands = [
    ['list', 'articles/*', '--where', 'tags:keys:has:green'],
    ['count', 'articles/*', '--search', 'tea', '--search-fields', 'name'],
    ['delete', 'articles/*', '--where', 'tags:keys:has:green'],
    ['import', entries!, '--skip-deleted'],
    ['import', table!, '--into', 'articles/*'],
  ]
  return { node, commands: commands.map((command) => [...command, '--url', node.url]) }
}

test('queries, deletes by condition and imports refuse a node of 0.5.0, whose data can still be exported', async () => {
  const { node, commands } = await shopOf('5e9ff9c4')
  for (const command of commands)
    expect(await run(command), command.join(' ')).toMatchObject({
      stdout: '',
      stderr: expect.stringMatching(/^SKERRY_NODE_TOO_OLD/m) as string,
    })
  expect(await node.state.keys()).toEqual(['articles/tea'])
  const exported = await run(['export', join(scratchDir(), 'all.ndjson'), '--url', node.url])
  expect(exported.stderr).toBe('1 entry exported\n')
})

test('they work at a node of 0.8.0', async () => {
  const { node, commands } = await shopOf('abd2df5e')
  for (const command of commands)
    expect(await run(command), command.join(' ')).toMatchObject({ code: 0 })
  const keys = await node.state.keys()
  expect([keys.includes('articles/tea'), keys.includes('articles/cup')]).toEqual([false, true])
})
