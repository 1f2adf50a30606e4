import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { Server } from '../../../src/index.ts'
import { scratchDir, serve } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { freePort } from '../../support/free-port.ts'
import { read } from '../../repo/sources.ts'
import { dataOf, serverOn, started } from './nodes.ts'
import { newName, withPostgres } from './scene.ts'
import { sql } from './server.ts'

const postgres = withPostgres()
const PAGE = read('docs/features/postgres.md')

test(
  'a leader with five followers migrates to and from PostgreSQL by the printed steps',
  { timeout: 360_000 },
  async () => {
    const [dir, port] = [scratchDir(), await freePort()]
    const printed = PAGE.split(/^## /m).find((part) => part.startsWith('Move in and out'))!
    const [backup, moveIn, second, moveOut] = Array.from(
      printed.matchAll(/^skerry (.*)$/gm),
      ([, line]) =>
        line!
          .replace(/postgres:\S+/, postgres.url)
          .replaceAll(' ./', ` ${dir}/`)
          .split(' '),
    )
    const office = await started({
      port,
      data: join(dir, 'office'),
      history: { price: 5 },
      merge: ['stock'],
    })
    const {
      url,
      id,
      store: { epoch },
    } = office
    for (const price of [1, 2]) await office.state.set('price', price)
    await office.state.set('stock', { left: 100 })
    const shops = await Promise.all(
      [1, 2, 3, 4, 5].map(() => started({ data: scratchDir(), leader: url, merge: ['stock'] })),
    )
    const sell = async () => {
      for (const { state } of shops)
        await Promise.all([state.add('stock', { left: -1 }), state.push('sales/*', { total: 3 })])
    }
    const allHave = async (left: number) => {
      for (const shop of shops)
        await expect.poll(() => dataOf(shop, '*')).toEqual({ price: 2, stock: { left } })
    }
    const ask = async (at: string, path: string) => (await fetch(`${at}/${path}`)).json()
    await allHave(100)
    await sell()
    await allHave(95)

    expect(await run([...backup!, '--url', url])).toMatchObject({ code: 0 })
    await office.close()
    await sell()
    const first = await serve(...moveIn!.slice(1), `--port=${port}`)
    const other = await serve(...second!.slice(1))
    await allHave(90)
    expect(await ask(other.url, '_skerry/status')).toMatchObject({ id, epoch })
    expect(JSON.stringify(await ask(other.url, '_skerry/history/price'))).toContain('"data":1')
    const report = /```sql\n(SELECT.*?)```/s.exec(PAGE)![1]!
    await expect.poll(() => sql(postgres.url, report)).toEqual([{ store: 'default', sum: '30' }])

    for (const { command } of [other, first]) {
      command.kill('SIGTERM')
      expect(await command.ending()).toMatchObject({ code: 0 })
    }
    await sell()
    await serve(...moveOut!.slice(1), `--port=${port}`)
    await allHave(85)
    expect(await ask(url, '_skerry/status')).toMatchObject({ id, epoch })
  },
)

test("a server's backup is restored into a new store", async () => {
  const [backup, data] = [scratchDir(), scratchDir()]
  const node = await serverOn(postgres.url, { name: newName() })
  await node.state.set('p/1', 1)
  expect(await run(['backup', backup, '--url', node.url])).toMatchObject({ code: 0 })
  expect(await run(['restore', backup, '--data', data])).toMatchObject({ code: 0 })
  const name = newName()
  await (await serverOn(postgres.url, { name, data })).close()
  await expect(serverOn(postgres.url, { name }, { id: 'other' })).rejects.toThrow(node.id)
  expect(await dataOf(await serverOn(postgres.url, { name }), 'p/*')).toEqual({ 'p/1': 1 })
})

test('a backup replaces its own store by the printed steps, beside a running server and a shop', async () => {
  const [dir, name] = [scratchDir(), 'north']
  const printed = PAGE.split(/^## /m).find((part) => part.startsWith('Backups'))!
  const [backup, restore, replace] = Array.from(printed.matchAll(/^skerry (.*)$/gm), ([, line]) =>
    line!
      .replace(/postgres:\S+/, postgres.url)
      .replaceAll(' ./', ` ${dir}/`)
      .split(' '),
  )
  const running = await serverOn(postgres.url, { name, data: scratchDir() }, { keys: ['sales/*'] })
  const shop = await started({ data: scratchDir(), leader: running.url })
  await running.state.set('p/1', 'right')
  expect(await run([...backup!, '--url', running.url])).toMatchObject({ code: 0 })
  await running.state.batch([1, 2].map((n) => ({ op: 'set', path: `p/${n}`, data: 'wrong' })))
  await shop.state.set('sales/1', 1)
  await expect.poll(() => dataOf(running, 'sales/*')).toEqual({ 'sales/1': 1 })

  expect(await run(restore!)).toMatchObject({ code: 0 })
  const [data, other] = [restore!.at(-1)!, newName()]
  await expect(serverOn(postgres.url, { name, data })).rejects.toThrow('only --postgres-replace')
  await serverOn(postgres.url, { name: other })
  await expect(serverOn(postgres.url, { name: other, data, replace: true })).rejects.toThrow(
    'a store of its own',
  )
  const { command } = await serve(...replace!.slice(1))
  command.kill('SIGTERM')
  await command.ending()
  await expect.poll(() => dataOf(running, '*/*')).toEqual({ 'p/1': 'right', 'sales/1': 1 })
  expect(running.status().lostWrites).toContain('ahead-')
  const again = await serverOn(postgres.url, { name, data, replace: true })
  expect(await dataOf(again, '*/*')).toEqual({ 'p/1': 'right', 'sales/1': 1 })
})

test('a backup that replaces a store pauses the transactions of all its servers, until one resumes', async () => {
  const [backup, data, name] = [scratchDir(), scratchDir(), newName()]
  const count = ({ state }: Server) =>
    state.transaction(() => [{ op: 'push', path: 'invoices/*', data: 1 }])
  const running = await serverOn(postgres.url, { name, data: scratchDir() })
  expect(await run(['backup', backup, '--url', running.url])).toMatchObject({ code: 0 })
  await count(running)
  expect(await run(['restore', backup, '--data', data])).toMatchObject({ code: 0 })
  const restored = await serverOn(postgres.url, { name, data, replace: true })
  await expect.poll(() => dataOf(running, 'invoices/*')).toEqual({})
  for (const server of [running, restored])
    await expect(count(server)).rejects.toMatchObject({ code: 'SKERRY_ACTIONS_PAUSED' })

  // Both servers refuse writes while the lease changes hands.
  const resume = (...flags: string[]) =>
    run(['recover', '--resume', ...flags, '--url', restored.url])
  await expect.poll(async () => (await resume()).stderr).toContain('At least 1 lost call')
  await expect.poll(() => resume('--force')).toMatchObject({ code: 0 })
  for (const server of [running, restored]) await expect.poll(() => count(server)).toHaveLength(1)
})
