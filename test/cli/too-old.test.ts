import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { NODE_HEADER } from '../../src/core/headers.ts'
import { releasedBuild } from '../released/builds.ts'
import { scratchDir } from './command.ts'
import { run } from './in-process.ts'

const TOO_OLD = /^SKERRY_NODE_TOO_OLD/m

// No build of such a node is kept, so each row imitates its answer.
test.each([
  {
    name: 'entries.ndjson',
    text: '{"path":"articles/pot","created":1,"updated":0,"data":{}}\n',
    flags: [],
    asked: '/_skerry/import?skipDeleted=true',
    answer: '{"entries":0,"changed":0}',
  },
  {
    name: 'table.csv',
    text: 'id,name\ncup,Cup\n',
    flags: ['--into', 'articles/*'],
    asked: '/_skerry/compare',
    answer: '[{"changed":[],"removed":[],"counts":[]}]',
  },
])('an import of $name writes nothing to a node at which it could lose data', async (row) => {
  const posted: unknown[] = []
  const node = createServer(({ method, url }, response) => {
    if (method !== 'GET') posted.push(url)
    response.writeHead(200, { [NODE_HEADER]: 'old' }).end(row.answer)
  })
  await once(node.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => node.close().closeAllConnections())
  const file = join(scratchDir(), row.name)
  writeFileSync(file, row.text)
  const url = `http://127.0.0.1:${(node.address() as AddressInfo).port}`
  const { stderr } = await run(['import', file, ...row.flags, '--url', url])
  expect(stderr).toMatch(TOO_OLD)
  expect(posted).toEqual([row.asked])
})

test('skerry status refuses a node of 0.8.0, but prints its JSON', async () => {
  const { createServer: createNode } = await releasedBuild('abd2df5e')
  const node = await createNode({ id: 'old', port: 0, memory: true })
  onTestFinished(() => node.close())
  await node.listen()
  expect((await run(['status', '--url', node.url])).stderr).toMatch(TOO_OLD)
  const { stdout } = await run(['status', '--json', '--url', node.url])
  expect(JSON.parse(stdout)).toMatchObject({ id: 'old' })
})
