import { writeFileSync } from 'node:fs'
import { expect, test, vi } from 'vitest'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { tokenOf } from '../files/scene.ts'

const COUNT = 5000
const WRITES_PER_MINUTE = 120_000
const numbers = Array.from({ length: COUNT }, (_, n) => n)

test.each([
  ['a table', 'a.csv', ['--into', 'stock/*'], ['id,left', ...numbers.map((n) => `p${n},${n}`)]],
  [
    'an export',
    'a.ndjson',
    ['--key', 'stock/*'],
    numbers.map((n) => `{"path":"stock/p${n}","created":1,"updated":0,"data":{"left":${n}}}`),
  ],
])('the import of %s waits at a quota, and goes on', async (_, name, flags, lines) => {
  const stock = { verbs: ['read', 'write', 'delete', 'admin'], paths: ['stock/*'] }
  const tokenFile = await tokenFileOf({ clerk: [stock] })
  const node = await runningNode({ tokenFile, quota: { writesPerMinute: WRITES_PER_MINUTE } })
  const quota = node.state.text.parts.quota!
  const allowance = quota.allowanceOf({ name: 'clerk', authenticated: true, may: () => false })!
  const file = `${scratchDir()}/${name}`
  writeFileSync(file, lines.join('\n'))
  const admit = allowance.admit.bind(allowance)
  let requests = 0
  // Uses the quota up just before the second request with entries, however slow the machine is.
  vi.spyOn(allowance, 'admit').mockImplementation((cost) => {
    if (cost.writes && ++requests === 2) allowance.charge({ writes: WRITES_PER_MINUTE + 1000 })
    admit(cost)
  })
  const ending = await run(['import', file, ...flags, '--url', node.url], {
    SKERRY_TOKEN: tokenOf('clerk'),
  })
  expect(ending).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('the import waits') as string,
  })
  expect((await node.store.list('stock/*')).entries).toHaveLength(COUNT)
})
