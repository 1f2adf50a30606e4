import { expect, test } from 'vitest'
import type { Server } from '../../../src/index.ts'
import { machineEnv } from '../../../src/server/machine/env.ts'
import { pauseAfterRestore } from '../../../src/state/action-pause.ts'
import { run } from '../../cli/in-process.ts'
import { dataOf, serverOn } from './nodes.ts'
import { newName, withPostgres } from './scene.ts'

const postgres = withPostgres()

const count = ({ state }: Server) =>
  state.transaction(() => [{ op: 'set', path: 'invoices/1', data: 1 }])

test('a server that has run transactions follows the pause and the resume of its store', async () => {
  const name = newName()
  const first = await serverOn(postgres.url, { name })
  const second = await serverOn(postgres.url, { name })
  await count(second)
  await pauseAfterRestore(first.store, machineEnv)
  // A read makes the second server catch up.
  expect(await dataOf(second, 'invoices/*')).toEqual({ 'invoices/1': 1 })
  await expect(count(second)).rejects.toMatchObject({ code: 'SKERRY_ACTIONS_PAUSED' })
  expect(await run(['recover', '--resume', '--url', first.url])).toMatchObject({ code: 0 })
  await expect.poll(() => count(second)).toHaveLength(1)
})
