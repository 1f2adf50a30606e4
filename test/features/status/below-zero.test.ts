import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { scratchDir } from '../../cli/command.ts'
import { runningNode } from '../../server/running.ts'

test('the status shows a counter below 0 only to callers that can read it', async () => {
  const token = 'watcher-0123456789abcdef'
  const permissions = [{ verbs: ['monitor'] }, { verbs: ['read'], paths: ['stock/*', 'hidden/*'] }]
  const tokenFile = join(scratchDir(), 'tokens.json')
  writeFileSync(
    tokenFile,
    JSON.stringify({ tokens: [{ name: 'watcher', token, rights: permissions }] }),
  )
  const node = await runningNode({
    tokenFile,
    filters: { 'hidden/*': { read: (_path, entry) => ({ ...entry, data: {} }) } },
  })
  for (const path of ['stock/lamp', 'hidden/lamp', 'accounts/ada']) {
    await node.state.set(path, { left: 0 })
    await node.state.add(path, { left: -1 })
  }
  expect(node.status().belowZero).toHaveLength(3)
  const answer = await fetch(`${node.url}/_skerry/status`, {
    headers: { authorization: `Bearer ${token}` },
  })
  expect(await answer.json()).toMatchObject({ belowZero: [{ path: 'stock/lamp', value: -1 }] })
})
