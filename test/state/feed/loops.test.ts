import { readFile, writeFile } from 'node:fs/promises'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { NS_PER_MS } from '../../../src/core/env.ts'
import type { FeedChange, FollowOptions, Server } from '../../../src/index.ts'
import { machineEnv } from '../../../src/server/machine/env.ts'
import { Cutter } from '../../browser/cutter.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { connected, untilOnline } from '../../client/connected.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { ask, brief, type Change, HOUR_MS, waits } from './scene.ts'

interface Source {
  follow(pattern: string, options?: FollowOptions): AsyncGenerator<FeedChange, void>
  close(): Promise<unknown>
}

const SOURCES: Record<string, (node: Server) => Source> = {
  'client.follow': ({ url }) => connected(url),
  'state.follow': (node) => ({
    follow: (...given) => node.state.follow(...given),
    close: () => node.close(),
  }),
}

async function all(changes: AsyncIterable<FeedChange>): Promise<FeedChange[]> {
  const found: FeedChange[] = []
  for await (const change of changes) found.push(change)
  return found
}

describe.each(Object.entries(SOURCES))('%s', (_, sourceOf) => {
  test('yields entries with exact times, waits for later changes, and resumes from any cursor', async () => {
    const node = await runningNode()
    const source = sourceOf(node)
    const { created } = await node.state.set('a/1', { n: 1 })
    const loop = source.follow('a/*')
    const first = (await loop.next()).value!
    const entry = { path: 'a/1', index: '1', created, updated: 0n, data: { n: 1 } }
    expect(first).toEqual({ ...entry, cursor: expect.any(String) as string })
    const [waiting, next] = [waits(), loop.next()]
    await waiting()
    await node.state.delete('a/1')
    expect((await next).value).toEqual({
      path: 'a/1',
      deleted: true,
      cursor: expect.any(String) as string,
    })
    const resumed = source.follow('a/*', { after: first.cursor, once: true })
    expect(brief(await all(resumed))).toEqual(['a/1 deleted'])
  })

  test('saves a cursor before the first change, after handled ones, and when other paths change', async () => {
    const node = await runningNode()
    const source = sourceOf(node)
    const saved: string[] = []
    const options = { once: true, saveCursor: (cursor: string) => saved.push(cursor) }
    for (const path of ['a/1', 'a/2']) await node.state.set(path, 0)
    for await (const { path } of source.follow('a/*', options)) if (path === 'a/2') break
    const resumed = async () =>
      brief(await all(source.follow('a/*', { ...options, after: saved.at(-1) })))
    expect(saved).toHaveLength(1)
    expect(await resumed()).toEqual(['a/1=0', 'a/2=0'])
    await node.state.set('b/1', 0)
    expect(await resumed()).toEqual([])
    expect(new Set(saved).size).toBe(3)
  })

  test('ends by its signal and by a close, also while it waits', async () => {
    const source = sourceOf(await runningNode())
    const [waiting, stop] = [waits(), new AbortController()]
    const [aborted, closed] = [{ signal: stop.signal }, {}].map((each) =>
      all(source.follow('a/*', each)),
    )
    await waiting(2)
    stop.abort()
    expect(await aborted).toEqual([])
    await source.close()
    expect(await closed).toEqual([])
  })

  test('throws SKERRY_CURSOR_GONE for the cursor of another node', async () => {
    const { cursor } = await ask(await runningNode(), 'a/*')
    const loop = sourceOf(await runningNode()).follow('a/*', { after: cursor })
    await expect(loop.next()).rejects.toMatchObject({ code: 'SKERRY_CURSOR_GONE', status: 410 })
  })
})

test('client.follow survives a disconnect, and gets what was written meanwhile', async () => {
  const node = await runningNode()
  const line = await Cutter.open(Number(new URL(node.url).port))
  const [waiting, client] = [waits(), connected(`http://${line.host}`)]
  const next = client.follow('a/*').next()
  await waiting()
  line.cut()
  await expect.poll(() => client.sync.state.online).toBe(false)
  await node.state.set('a/1', 1)
  line.mend()
  expect((await next).value).toMatchObject({ path: 'a/1', data: 1 })
})

test('client.follow sends its token, and throws if the token is unknown or lacks the permission', async () => {
  const tokenFile = await tokenFileOf({ ada: [{ verbs: ['read'], paths: ['a/*'] }] })
  const { url } = await runningNode({ tokenFile })
  const read = (name: string, glob: string) =>
    all(connected(url, { token: `${name}-0123456789abcdef` }).follow(glob, { once: true }))
  expect(await read('ada', 'a/*')).toEqual([])
  await expect(read('ada', 'b/*')).rejects.toMatchObject({ status: 403 })
  await expect(read('eve', 'a/*')).rejects.toMatchObject({ status: 401 })
})

test('client.follow asks for a new token when its own has expired', async () => {
  const tokenFile = `${scratchDir()}/tokens.json`
  let aheadNs = 0n
  const permissions = [{ verbs: ['read'] }]
  const expires = new Date(Date.now() + HOUR_MS).toISOString()
  const tokens = [
    { name: 'old', token: 'old-0123456789abcdef', rights: permissions, expires },
    { name: 'new', token: 'new-0123456789abcdef', rights: permissions },
  ]
  await writeFile(tokenFile, JSON.stringify({ tokens }))
  const node = await runningNode(
    { tokenFile },
    { ...machineEnv, now: () => machineEnv.now() + aheadNs },
  )
  let { token } = tokens[0]!
  const client = connected(node.url, { token: () => token })
  await untilOnline(client)
  token = tokens[1]!.token
  // Move the wall clock alone, so that no timer ends the socket.
  aheadNs = BigInt(2 * HOUR_MS) * NS_PER_MS
  expect(await all(client.follow('a/*', { once: true }))).toEqual([])
})

test("client.follow asks again after a proxy's error, but not after the node's own", async () => {
  const node = await runningNode()
  await node.state.set('a/1', 1)
  const client = connected(node.url)
  const fetching = vi.spyOn(globalThis, 'fetch')
  onTestFinished(() => fetching.mockRestore())
  for (const status of [500, 522]) {
    fetching.mockResolvedValueOnce(new Response('<html>Try again</html>', { status }))
    expect(brief(await all(client.follow('a/*', { once: true })))).toEqual(['a/1=1'])
  }
  const failure = { code: 'SKERRY_INTERNAL', message: 'it broke' }
  fetching.mockResolvedValueOnce(Response.json(failure, { status: 500 }))
  await expect(client.follow('a/*').next()).rejects.toMatchObject(failure)
})

test('skerry follow prints a line for each change, and resumes from its cursor file', async () => {
  const node = await runningNode()
  const file = `${scratchDir()}/cursor`
  const follow = (url = node.url) =>
    run(['follow', 'a/*', '--once', '--cursor-file', file, '--url', url])
  await node.state.text.set('a/1', '{\r\n"n": 9223372036854775809}')
  expect((await follow()).stdout).toMatch(/^\{.*"data":\{ "n": 9223372036854775809\}.*\}\n$/)
  await node.state.delete('a/1')
  await node.state.set('a/2', 2)
  const lines = (await follow()).stdout.trimEnd().split('\n')
  expect(brief(lines.map((line) => JSON.parse(line) as Change))).toEqual(['a/1 deleted', 'a/2=2'])
  expect(await follow()).toMatchObject({ code: 0, stdout: '', stderr: '' })

  const saved = await readFile(file, 'utf8')
  const { code, stderr } = await follow((await runningNode()).url)
  expect([code, await readFile(file, 'utf8')]).toEqual([1, saved])
  expect(stderr).toMatch(/^SKERRY_CURSOR_GONE: .*another node.*remove .*cursor\n$/)
  await writeFile(file, saved.slice(0, 40))
  expect((await follow()).stderr).toContain('SKERRY_CURSOR_INVALID')
})
