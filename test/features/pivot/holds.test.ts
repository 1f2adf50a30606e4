import { expect, onTestFinished, test } from 'vitest'
import { Receipts } from '../../../src/features/pivot/protocol/receipts.ts'
import { LocalStore } from '../../../src/store/local.ts'
import { MemoryEngine } from '../../../src/store/memory.ts'
import { HOLD_LIMIT_MS } from '../../../src/features/pivot/leading/holds.ts'
import type { HttpAnswer, HttpRequest } from '../../../src/features/pivot/protocol/http.ts'
import { pivotKey } from '../../../src/features/pivot/protocol/keys.ts'
import { Leader } from '../../../src/features/pivot/leading/leader.ts'
import { PivotPeers } from '../../../src/features/pivot/protocol/peers.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'

const RETURNING = '10.0.0.7:8800'
const OTHER = '10.0.0.8:8800'
const GO = { address: '10.0.0.9', isSkerry: false }
const TOLD = '/_pivot/synchronize/pivot?key='
const LIST = '/_pivot/pivot/users/*'

/** A leader of two Go nodes. One of them is being read, and has not answered yet. */
async function leaderReading() {
  const env = new VirtualEnv(1)
  const store = await LocalStore.open(new MemoryEngine(), env, { nodeId: 'leader' })
  const users = pivotKey('users/*', store, undefined)
  const told: string[] = []
  let answerList: (answer: HttpAnswer) => void = () => undefined
  const list = new Promise<HttpAnswer>((resolve) => (answerList = resolve))
  const reading = { begun: false }
  const request = async ({ url }: HttpRequest): Promise<HttpAnswer> => {
    const { host, pathname, search } = new URL(url)
    const route = pathname + search
    if (host === OTHER && route.startsWith(TOLD)) told.push(route.slice(TOLD.length))
    if (host === RETURNING && route === LIST) {
      reading.begun = true
      return list
    }
    const body = route === '/_pivot/version' ? '{"protocol":"2.0"}' : '[]'
    return { status: 200, body }
  }
  const leader = new Leader({
    receipts: new Receipts(),
    ...{ env, http: { request, close: () => Promise.resolve() }, keys: [users] },
    ...{ peers: new PivotPeers(store), nodesKey: undefined, extraNodes: [RETURNING, OTHER] },
    ...{ own: () => undefined, checkIntervalMs: 30_000 },
    ...{ bumpLastEntry: () => undefined, lastEntry: async () => 0n, changed: () => undefined },
  })
  onTestFinished(() => leader.stop())
  await leader.start()
  await expect.poll(() => reading.begun && told.length > 0).toBe(true)
  told.length = 0
  return { env, leader, users, told, answer: () => answerList({ status: 200, body: '[]' }) }
}

test('changes are delayed while a returning node’s writes are fetched, and nodes that polled are notified afterwards', async () => {
  const { env, leader, users, told, answer } = await leaderReading()
  expect(await leader.refuses(users, GO)).toBe(true)
  expect(told).toEqual([])
  // Calls have pauses between them.
  env.advance(1000)
  answer()
  await expect.poll(() => told).toEqual(['users/*'])
  expect(await leader.refuses(users, GO)).toBe(false)
})

test('a returning node that never answers delays changes only up to the time limit', async () => {
  const { env, leader, users, told } = await leaderReading()
  env.advance(HOLD_LIMIT_MS - 1)
  expect(await leader.refuses(users, GO)).toBe(true)
  env.advance(1)
  expect(await leader.refuses(users, GO)).toBe(false)
  await expect.poll(() => told).toEqual(['users/*'])
})

test("if no node polled while another's writes were fetched, none is notified afterwards", async () => {
  const { leader, told, answer } = await leaderReading()
  answer()
  await expect.poll(() => leader.health.every(({ lastCheck }) => lastCheck > 0n)).toBe(true)
  expect(told).toEqual([])
})

test('a poll that is refused because its own node is unread is followed by a call to poll again', async () => {
  const { env, leader, users, told, answer } = await leaderReading()
  expect(await leader.refuses(users, { ...GO, address: '10.0.0.7' })).toBe(true)
  answer()
  await expect.poll(() => leader.health.every(({ lastCheck }) => lastCheck > 0n)).toBe(true)
  expect(told).toEqual([])
  env.advance(1000)
  await expect.poll(() => told).toEqual(['users/*'])
})
