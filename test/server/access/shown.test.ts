import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { connect } from '../../../src/client.ts'
import { runningNode } from '../running.ts'

test('writes over an open socket count towards the rate of their address, and reads do not', async () => {
  const { url } = await runningNode({ maxRequestsPerMinute: 3 })
  const client = connect(url, { WebSocket })
  onTestFinished(async () => void (await client.close()))
  await client.set('a', 1)
  await client.set('a', 2)
  const limited = { code: 'SKERRY_RATE_LIMITED', status: 429 }
  await expect(client.set('a', 3)).rejects.toMatchObject(limited)
  await expect(client.delete('a')).rejects.toMatchObject(limited)
  expect((await client.get('a'))?.data).toBe(2)
})
