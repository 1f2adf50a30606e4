import { expect, test } from 'vitest'
import type { AnyTask } from '../../../src/index.ts'
import { DAY, MINUTE, openNode, provider } from './scene.ts'

async function openWithMails(count: number, task: AnyTask) {
  const node = await openNode({ tasks: { 'mails/*': task } })
  await node.state.batch(
    Array.from({ length: count }, (_, n) => ({
      op: 'set',
      path: `mails/${n}`,
      data: { dueAt: 0 },
    })),
  )
  await node.step(0)
  return node
}

test('tasks that fail together are retried at different times', async () => {
  const mail = provider()
  mail.isDown = true
  const node = await openWithMails(40, { effect: mail.effect })
  const tasks = await node.state.list<{ dueAt: number }>('mails/*')
  const pauses = tasks.map(({ data }) => data.dueAt - node.now())
  expect(new Set(pauses).size).toBeGreaterThan(20)
  expect(Math.min(...pauses)).toBeGreaterThan(500)
  expect(Math.max(...pauses)).toBeLessThanOrEqual(1000)
})

test('no more tries begin than the rate allows, and waiting uses up no try', async () => {
  const { effect, tries } = provider()
  const node = await openWithMails(5, { effect, attempts: 1, rate: { count: 2, perMs: 1000 } })
  const startMs = node.now()
  const waiting = await node.state.list('mails/*')
  expect(waiting).toHaveLength(3)
  for (const { data } of waiting) expect(data).not.toHaveProperty('tries')
  for (const ms of [999, 1, 999, 1]) await node.step(ms)
  expect(tries.map(({ now }) => now - startMs)).toEqual([0, 0, 1000, 1000, 2000])
  expect(await node.state.keys()).toEqual([])
})

test('the window of a rate slides, and a pause saves up nothing', async () => {
  const { effect, tries } = provider()
  const node = await openWithMails(1, { effect, rate: { count: 2, perMs: 1000 } })
  await node.step(DAY)
  const startMs = node.now()
  await node.state.set('mails/first', { dueAt: 0 })
  await node.step(0)
  for (const id of ['a', 'b', 'c']) await node.state.set(`mails/${id}`, { dueAt: startMs + 900 })
  for (const ms of [900, 100, 899, 1]) await node.step(ms)
  expect(tries.slice(1).map(({ now }) => now - startMs)).toEqual([0, 900, 1000, 1900])
})

test('retries count for the rate', async () => {
  const mail = provider()
  mail.isDown = true
  const node = await openWithMails(1, { effect: mail.effect, rate: { count: 1, perMs: MINUTE } })
  await node.step(MINUTE - 1)
  expect(mail.tries).toHaveLength(1)
  await node.step(1)
  expect(mail.tries.map(({ attempt }) => attempt)).toEqual([1, 2])
})

test('a timer begins the task that has waited for the rate', async () => {
  const { effect, tries } = provider()
  const node = await openWithMails(2, { effect, rate: { count: 1, perMs: 300 } })
  expect(tries).toHaveLength(1)
  node.clock.advance(300)
  await expect.poll(() => tries.length).toBe(2)
})

test('a clock that steps back holds tasks for only one window of the rate', async () => {
  const { effect, tries } = provider()
  const node = await openWithMails(2, { effect, rate: { count: 1, perMs: 1000 } })
  await node.step(-DAY)
  expect(tries).toHaveLength(1)
  await node.step(1000)
  expect(tries).toHaveLength(2)
})

test('a backlog behind a rate is a finding, but no urgent one', async () => {
  const { effect } = provider()
  const node = await openWithMails(3, { effect, rate: { count: 1, perMs: DAY } })
  await node.step(6 * MINUTE)
  expect(await node.status()).toContain("Their 'rate' allows 1 in")
  expect(node.server.status().fleet[0]!.findings).toMatchObject([
    { kind: 'tasks', urgency: 'later' },
  ])
})
