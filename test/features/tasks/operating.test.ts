import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { ListedTask, TaskPage } from '../../../src/features/tasks/operator-api.ts'
import { RECORD } from '../../../src/store/records.ts'
import { scratchDir } from '../../cli/command.ts'
import { controlledEffect, DAY, MINUTE, openNode, provider } from './scene.ts'

test('the status and the list show a task that was given up, and a retry runs only failed ones', async () => {
  const mail = provider()
  mail.isDown = true
  const node = await openNode({ tasks: { 'mails/*': { effect: mail.effect, attempts: 2 } } })
  await node.state.set('mails/failing', { dueAt: 0 })
  await node.state.set('mails/later', { dueAt: node.now() + DAY })
  await node.state.set('mails/held', { dueAt: null })
  await node.step(0)
  expect(await node.ask('status')).toMatchObject({ code: 0 })
  await node.step(1000)
  expect(await node.status()).toContain(
    "has given up 1 scheduled task, such as 'mails/failing'. Its error: the provider is down",
  )
  const { stdout } = await node.ask('task', 'list')
  expect(stdout).toMatch(/mails\/\* +1 +0 +0 +0 +1 +0 +1 +2026-01-02T00:00:00/)
  expect(stdout).toContain('mails/failing: try 2 failed, given up; the provider is down')

  mail.isDown = false
  expect((await node.ask('task', 'retry', 'mails/*')).stdout).toContain('1 scheduled task will')
  await node.step(0)
  expect(mail.keys().size).toBe(1)
  expect(await node.state.keys()).toEqual(['mails/held', 'mails/later'])
  expect(await node.ask('status')).toMatchObject({ code: 0 })
  expect(await node.ask('task', 'retry', 'mails/none')).toMatchObject({ code: 1 })
  expect((await node.ask('task', 'retry', 'male/*')).stderr).toContain('no scheduled tasks under')
})

test("an outcome that a cancel has kept from being stored is a finding, with its error's cause", async () => {
  const { effect, next } = controlledEffect()
  const run = () => Promise.reject(new Error('no booking', { cause: new Error('it is deleted') }))
  const node = await openNode({ tasks: { 'charges/*': { effect, run } } })
  await node.state.set('charges/1', { dueAt: 0 })
  const charging = await next()
  await node.state.delete('charges/1')
  charging.resolve('paid')
  await node.step(0)
  expect(await node.status()).toMatch(/the outcome of 'charges\/1'.*no booking: it is deleted/)
  await node.step(DAY)
  expect(await node.status()).not.toContain('charges/1')
})

test.for([
  [{ pauseActions: true }, undefined, 'the node is paused'],
  [{}, 'office', "only the node 'office' runs them"],
] as const)('the commands say why a due task waits (%#)', async ([options, runsOn, why]) => {
  const node = await openNode({ ...options, tasks: { 'mails/*': { effect: () => 1, runsOn } } })
  await node.state.set('mails/1', { dueAt: null })
  expect((await node.ask('task', 'retry', 'mails/1')).stdout).toContain(`due, but ${why}`)
  expect((await node.ask('task', 'list')).stdout).toContain(`mails/*: ${why}`)
})

test('a task stays given up, and another held, after the app has raised its attempts', async () => {
  const mail = provider()
  mail.isDown = true
  const onDisk = { memory: false, data: scratchDir() }
  const allowing = (attempts: number) => ({ 'mails/*': { effect: mail.effect, attempts } })
  const before = await openNode({ ...onDisk, tasks: allowing(2) })
  for (const id of ['failing', 'held']) await before.state.set(`mails/${id}`, { dueAt: 0 })
  await before.step(0)
  await before.state.patch('mails/held', { dueAt: null })
  await before.step(1000)
  await before.server.close()

  const node = await openNode({ ...onDisk, tasks: allowing(20) }, before.clock)
  expect(await node.status()).toContain(
    "has given up 1 scheduled task, such as 'mails/failing'. Its error: the provider is down",
  )
  mail.isDown = false
  await node.ask('task', 'retry', 'mails/*')
  await node.step(0)
  expect(await node.state.keys()).toEqual(['mails/held'])
})

test('five minutes of failures are a finding, without anybody asking', async () => {
  const mail = provider()
  mail.isDown = true
  const node = await openNode({ tasks: { 'mails/*': { effect: mail.effect } } })
  await node.state.set('mails/1', { dueAt: 0 })
  await node.step(0)
  await node.step(5 * MINUTE + 1)
  node.clock.advance(30_000)
  await expect
    .poll(() => node.server.metrics.metrics())
    .toMatch(/skerry_findings\{[^}]*kind="tasks"[^}]*\} 2/)
})

test('a retry that a wrong clock has dated far ahead is a finding', async () => {
  const mail = provider()
  mail.isDown = true
  const node = await openNode({ tasks: { 'mails/*': { effect: mail.effect } } })
  await node.state.set('mails/1', { dueAt: node.now() + DAY })
  await node.step(2 * DAY)
  await node.step(-2 * DAY)
  expect(await node.status()).toContain('keep failing')
})

test('an import says how many tasks will run, and one without a valid time is a finding', async () => {
  const { effect, tries } = provider()
  const node = await openNode({ tasks: { 'mails/*': { effect } } })
  const file = join(scratchDir(), 'export.ndjson')
  const created = `${node.now() - 1}000000`
  const lines = [0, node.now() + DAY, null, 1_800_000_000].map(
    (dueAt, id) => `{"path":"mails/${id}","created":${created},"data":{"dueAt":${dueAt}}}\n`,
  )
  writeFileSync(file, lines.join(''))
  expect((await node.ask('import', file)).stderr).toContain('2 scheduled tasks imported')
  await node.step(0)
  expect(tries).toMatchObject([{ path: 'mails/0' }])
  expect(await node.status()).toContain("without a valid dueAt, such as 'mails/3'")
  expect((await node.ask('import', file)).stderr).not.toContain('scheduled')
})

test('a revert by glob brings back no task that has run', async () => {
  const { effect, tries } = provider()
  const node = await openNode({ history: { '**': 5 }, tasks: { 'mails/*': { effect } } })
  await node.state.set('mails/1', { dueAt: node.now() + MINUTE })
  node.clock.stepClock(1000)
  const since = new Date(node.now()).toISOString()
  await node.step(MINUTE)
  await node.state.set('notes/1', 'a mistake')
  node.clock.stepClock(1000)
  const { stderr } = await node.ask('revert', '**', '--since', since, '--yes')
  expect(stderr).toMatch(/The scheduled tasks .*mails\/\*.* are not reverted/)
  await node.step(0)
  expect(await node.state.keys()).toEqual([])
  expect(tries).toHaveLength(1)
})

test('the error of a task stays out of its entry, and goes with the task', async () => {
  const mail = provider()
  mail.isDown = true
  const node = await openNode({ tasks: { 'mails/*': { effect: mail.effect, attempts: 1 } } })
  const ids = ['deleted', 'done', 'failed', 'replaced']
  for (const id of ids) await node.state.set(`mails/${id}`, { dueAt: 0 })
  await node.step(0)
  expect(JSON.stringify(await node.state.list('mails/*'))).not.toContain('provider')
  mail.isDown = false
  await node.state.delete('mails/deleted')
  await node.state.patch('mails/done', { dueAt: 0 })
  await node.state.set('mails/replaced', { dueAt: null })
  await node.step(0)
  const countErrors = async () => {
    node.clock.advance(30_000)
    return (await node.server.store.notes(RECORD.taskError)).length
  }
  await expect.poll(countErrors).toBe(1)
  const page = (await (await fetch(`${node.server.url}/_skerry/tasks/list`)).json()) as TaskPage
  expect(page.rows.map(({ path, error }) => [path, error])).toEqual([
    ['mails/failed', 'the provider is down'],
    ['mails/replaced', undefined],
  ])
})

test('the list has the first 1,000 tasks in the order of their times, and a search finds the others', async () => {
  const node = await openNode({ tasks: { 'mails/*': { effect: () => undefined } } })
  for (const first of [0, 700, 1400])
    await node.state.batch(
      Array.from({ length: 700 }, (_, at) => ({
        op: 'set' as const,
        path: `mails/${first + at}`,
        data: { dueAt: node.now() + DAY - first - at },
      })),
    )
  const ask = (query: string) => fetch(`${node.server.url}/_skerry/tasks/list?${query}`)
  const list = async (query: string) => {
    const { total, rows } = (await (await ask(query)).json()) as TaskPage
    return [total, ...rows.map(({ path }) => path)]
  }
  expect(await list('limit=2')).toEqual([2100, 'mails/2099', 'mails/2098'])
  expect(await list('limit=2&page=500')).toEqual([2100, 'mails/1101', 'mails/1100'])
  expect(await list('limit=2&page=501')).toEqual([2100])
  expect(await list('filter=mails/0')).toEqual([1, 'mails/0'])
  expect(await list('state=held')).toEqual([0])
  expect((await ask('state=lost')).status).toBe(400)
})

test('a retry of a listed version does not run a recurring task again that has passed meanwhile', async () => {
  const bank = provider()
  bank.isDown = true
  const node = await openNode({
    tasks: { invoices: { cron: '0 3 * * *', timeZone: 'UTC', effect: bank.effect } },
  })
  const url = `${node.server.url}/_skerry/tasks`
  const list = async () => ((await (await fetch(`${url}/list`)).json()) as TaskPage).rows[0]!
  const retry = async ({ path, version }: ListedTask) => {
    const body = JSON.stringify({ retry: path, version })
    const answer = await (await fetch(url, { method: 'POST', body })).json()
    await node.step(0)
    return answer
  }
  await node.step(0)
  expect(await retry(await list())).toEqual({ retried: 1 })
  const failing = await list()
  bank.isDown = false
  await node.step(MINUTE)
  expect(await retry(failing)).toEqual({ retried: 0 })
  expect(bank.tries).toHaveLength(2)
})

test('a task counts as failed from its first failure, also while its next try runs', async () => {
  const { effect, next } = controlledEffect()
  const node = await openNode({ tasks: { 'mails/*': { effect } } })
  const countFailed = async () => {
    await node.ask('task', 'list')
    return node.server.status().failedTasks
  }
  await node.state.set('mails/1', { dueAt: 0 })
  const first = await next()
  expect(await countFailed()).toBe(0)
  first.reject(new Error('the provider is down'))
  await node.step(0)
  expect(await countFailed()).toBe(1)
  node.clock.advance(1000)
  const second = await next(2)
  expect(await countFailed()).toBe(1)
  second.resolve('sent')
  await node.step(0)
  expect(await countFailed()).toBe(0)
})
