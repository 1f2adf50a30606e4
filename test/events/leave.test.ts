import { expect, test } from 'vitest'
import { run } from '../cli/in-process.ts'
import { pair, skerry } from './consumer-pair.ts'

test('a running member with events leaves only by --force', async () => {
  const { a, b } = await pair()
  const answer = await fetch(`${b.url}/_skerry/cluster/leave`, { method: 'POST' })
  expect(await answer.json()).toMatchObject({ code: 'SKERRY_EVENTS_LEAVE_REFUSED' })
  const refused = { code: 1, stderr: expect.stringContaining('cluster decommission b') as string }
  expect(await skerry(a, 'cluster leave b')).toMatchObject(refused)
  const direct = await run(['cluster', 'leave', 'b', '--registry', a.url, '--slots', '8'])
  expect(direct).toMatchObject(refused)
  expect(a.cluster.members()).toHaveLength(2)
  expect(await skerry(b, 'cluster leave --force')).toMatchObject({ code: 0, stdout: 'b left\n' })
})

test('a stopped member leaves without a flag', async () => {
  const { a, b } = await pair()
  await b.close()
  expect(await skerry(a, 'cluster leave b')).toMatchObject({ code: 0 })
})
