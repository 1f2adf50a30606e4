import { describe, expect, onTestFinished, test } from 'vitest'
import { createServer, type Server } from '../../../src/index.ts'
import { postgresStore } from '../../../src/postgres.ts'
import { scratchDir, SkerryCommand } from '../../cli/command.ts'
import { ready, serverOn } from '../../features/postgres/nodes.ts'
import {
  copyStore,
  leaseMs,
  newName,
  timeoutMs,
  withPostgres,
} from '../../features/postgres/scene.ts'
import { runningNode } from '../../server/running.ts'
import { ask, brief, HOUR_MS, SkippingClock, waits } from './scene.ts'

describe('on PostgreSQL', () => {
  const postgres = withPostgres()

  async function listening(created: Promise<Server>): Promise<Server> {
    const node = await created
    onTestFinished(() => node.close())
    await node.listen()
    return node
  }

  test('a cursor is valid on every server, and a write at one wakes a consumer at another', async () => {
    const name = newName()
    const servers = [await serverOn(postgres.url, { name }), await serverOn(postgres.url, { name })]
    let cursor = ''
    for (let n = 0; n < 6; n++) {
      await servers[n % 2]!.state.set(`a/${n}`, n)
      const page = await ask(servers[n < 3 ? n % 2 : 1 - (n % 2)]!, `a/*?after=${cursor}`)
      expect(brief(page.changes)).toEqual([`a/${n}=${n}`])
      cursor = page.cursor
    }
    const waiting = waits()
    const answer = ask(servers[1]!, `a/*?after=${cursor}&waitMs=300000`)
    await waiting()
    await servers[0]!.state.delete('a/0')
    expect(brief((await answer).changes)).toEqual(['a/0 deleted'])

    await servers[0]!.close()
    await expect.poll(() => servers[1]!.status().leads).toBe(true)
    expect(brief((await ask(servers[1]!, `a/*?after=${cursor}`)).changes)).toEqual(['a/0 deleted'])
  })

  test('the leading server keeps tombstones for a consumer of another server, and all servers report a purge', async () => {
    const [name, clock] = [newName(), new SkippingClock()]
    const store = () => postgresStore(postgres.url, { name, leaseMs, timeoutMs })
    const leading = await listening(
      createServer({ port: 0, store: store(), keepTombstones: 0 }, clock.env),
    )
    const other = await listening(createServer({ port: 0, store: store() }, clock.env))
    await other.state.set('a/1', 0)
    const { cursor } = await ask(other, 'a/*')
    await leading.state.delete('a/1')
    await clock.collect()
    expect(brief((await ask(other, `a/*?after=${cursor}`)).changes)).toEqual(['a/1 deleted'])
    await clock.collect(25 * HOUR_MS)
    for (const server of [leading, other, await serverOn(postgres.url, { name })])
      expect((await ask(server, `a/*?after=${cursor}`)).status).toBe(410)
  })

  test('a cursor gets 410 after the database was restored', async () => {
    const [name, backup] = [newName(), newName()]
    const node = await serverOn(postgres.url, { name })
    await node.state.set('a/1', 0)
    await copyStore(postgres.url, name, backup)
    await node.state.set('a/2', 0)
    const { cursor } = await ask(node, 'a/*')
    await copyStore(postgres.url, backup, name)
    await expect.poll(async () => (await ask(node, `a/*?after=${cursor}`)).status).toBe(410)
    await ready(node)
    await expect.poll(async () => brief((await ask(node, 'a/*')).changes)).toEqual(['a/1=0'])
  })
})

test('skerry follow outlasts a restart of its node, and after Ctrl-C goes on where it stopped', async () => {
  const [data, file] = [scratchDir(), `${scratchDir()}/cursor`]
  const before = await runningNode({ memory: false, data })
  const { url } = before
  const follow = () => new SkerryCommand(['follow', 'a/*', '--cursor-file', file, '--url', url])
  await before.state.set('a/1', 1)
  const first = follow()
  await first.prints('a/1')
  await before.close()
  await first.logs('waiting for it')
  const node = await runningNode({ memory: false, data, port: Number(new URL(url).port) })
  const waiting = waits()
  await waiting()
  await node.state.set('a/2', 2)
  await waiting()
  first.kill('SIGINT')
  const { code, stdout } = await first.ending()
  expect([code, stdout.match(/a\/\d/g)]).toEqual([0, ['a/1', 'a/2']])
  await node.state.delete('a/1')
  expect(JSON.parse(await follow().firstLine())).toMatchObject({ path: 'a/1', deleted: true })
})
