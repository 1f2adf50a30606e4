import { expect, test } from 'vitest'
import type { Server } from '../../src/index.ts'
import expected from './c1dcbf44/expected.json' with { type: 'json' }
import { CHARGES_DUE_MS, DEVICE, startGarage } from './c1dcbf44/garage.ts'
import { ask, copyDevice, THEN_MS, tokenOf, unpack } from './c1dcbf44/setup.ts'
import { dataAt } from './stored.ts'

// Opens what 0.9.0 was the first to store: scheduled tasks, results of calls, and held writes.

const { keys, dueAt, keyedIndex } = expected.garage

const JOBS = { brakes: 'bob', tyres: 'bob', clutch: 'ada', lights: 'ada', horn: 'ada' }

async function retry(node: Server, target: string): Promise<void> {
  expect(await ask(node, 'task', 'retry', target)).toMatchObject({ code: 0 })
  await node.runDueTasks()
}

/** Orders the brakes again, or the tyres under an idempotency key. */
async function call({ url }: Server, user: string, path: string, key?: string) {
  const response = await fetch(`${url}/${path}`, {
    method: 'POST',
    headers: {
      authorization: `Bearer ${tokenOf(user)}`,
      'content-type': 'application/json',
      ...(key && { 'idempotency-key': key }),
    },
    body: JSON.stringify({ job: key ? 'tyres' : 'brakes' }),
  })
  return response.json()
}

test('a task that has failed runs at the start, and the others wait', async () => {
  const { node, tries } = await startGarage(await unpack('garage'))
  await node.runDueTasks()
  const path = 'invoices/1'
  expect(tries).toMatchObject([{ path, key: keys[path], attempt: 4, dueAt: dueAt[path] }])
  expect(await dataAt(node, 'charges/tyres')).toMatchObject({ dueAt: null })
  for (const job of ['brakes', 'clutch', 'lights', 'horn'])
    expect(await dataAt(node, `charges/${job}`)).toMatchObject({ dueAt: CHARGES_DUE_MS })
})

test('a task that was given up, a held one and a waiting one each run by a retry, under their keys', async () => {
  const { node, tries } = await startGarage(await unpack('garage'))
  await node.runDueTasks()
  tries.length = 0
  await retry(node, 'mails/*')
  expect(tries).toMatchObject([
    { path: 'mails/1', key: keys['mails/1'], attempt: 3, dueAt: dueAt['mails/1'] },
  ])
  for (const [paid, path] of (['charges/tyres', 'charges/brakes'] as const).entries()) {
    tries.length = 0
    await retry(node, path)
    expect(tries).toMatchObject([{ path, key: keys[path] }])
    expect(await dataAt(node, 'totals/all')).toMatchObject({ paid: paid + 1 })
  }
  for (const job of ['clutch', 'lights', 'horn']) await retry(node, `charges/${job}`)
  expect(await dataAt(node, 'totals/all')).toEqual({ ordered: 5, paid: 5, washed: 0 })
})

test('three days later, the cron runs once, with its first missed time', async () => {
  const { node, tries } = await startGarage(await unpack('garage', THEN_MS + 3 * 86_400_000))
  await node.runDueTasks()
  expect(tries.filter(({ path }) => path === 'cron/nightly')).toMatchObject([
    { dueAt: Date.parse('2027-01-10T01:00Z') },
  ])
})

test('a repeated call runs nothing, and only its caller gets its result', async () => {
  const { node } = await startGarage(await unpack('garage'))
  expect(await call(node, 'bob', 'order/first')).toMatchObject({
    result: { number: 1, code: 'brakes-1' },
  })
  expect(await call(node, 'bob', 'order/*', 'second')).toMatchObject({
    index: keyedIndex,
    result: { number: 2, code: 'tyres-2' },
  })
  expect(await call(node, 'ada', 'order/first')).toMatchObject({
    code: 'SKERRY_CALL_INVALID',
  })
  for (const [at, [job, by]] of Object.entries(JOBS).entries())
    expect(await dataAt(node, `jobs/${job}`)).toEqual({ number: at + 1, by })
  expect(await dataAt(node, 'totals/all')).toMatchObject({ ordered: 5 })
})

test('a device keeps its results, and each copy of it gets those of its pending calls', async () => {
  const folder = await unpack('garage')
  const { node } = await startGarage(folder)
  for (const copy of ['first', 'second']) {
    const open = copyDevice(folder, 'ada', DEVICE)
    let ada = await open()
    const listCodes = () =>
      ada.sync.state.results?.map(({ result }) => (result as { code: string }).code)
    await expect.poll(() => ada.sync.state).toMatchObject({ ready: true, pending: 2 })
    expect(listCodes(), copy).toEqual(['clutch-3'])
    await ada.close()

    ada = await open(node)
    await ada.sync.caughtUp()
    await expect.poll(listCodes).toEqual(['clutch-3', 'horn-5', 'mirror-6'])
    expect(await node.state.keys('jobs/*'), copy).toHaveLength(6)
    expect(await dataAt(node, 'totals/all'), copy).toMatchObject({ ordered: 6 })
    await ada.close()
  }
})

test('a refused write arrives by itself, and held ones only after a retry, once', async () => {
  const folder = await unpack('garage')
  const { node } = await startGarage(folder)
  const { sync } = await copyDevice(folder, 'ada', DEVICE)(node)
  await expect.poll(() => node.state.keys('tips/*')).toEqual(['tips/queued'])
  await sync.caughtUp()
  expect(sync.state.refused).toMatchObject([{ held: true }, { held: true }])
  expect(await dataAt(node, 'totals/all')).toMatchObject({ washed: 0 })

  for (const round of ['first', 'second']) {
    await sync.retry()
    await sync.caughtUp()
    expect(await node.state.keys('tips/*'), round).toEqual(['tips/held', 'tips/queued'])
    expect(await dataAt(node, 'totals/all'), round).toMatchObject({ washed: 1 })
    expect(sync.state.refused, round).toEqual([])
  }
})

test('a task in doubt runs only by a retry of its path', async () => {
  const path = 'charges/brakes'
  const { node, tries } = await startGarage(await unpack('doubt'))
  await node.runDueTasks()
  await retry(node, 'charges/*')
  expect((await ask(node, 'task', 'list')).stdout).toContain(`${path}: in doubt`)
  expect(tries).toEqual([])
  expect(await dataAt(node, 'totals/all')).toMatchObject({ paid: 1 })

  await retry(node, path)
  expect(tries).toMatchObject([{ path, key: expected.doubt.keys[path] }])
  expect(await dataAt(node, 'totals/all')).toMatchObject({ paid: 2 })
})
