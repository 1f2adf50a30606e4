import { appendFileSync, openAsBlob, writeFileSync } from 'node:fs'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { type Endpoint, FileTransport } from '../../src/client/files/transport.ts'
import { scratchDir } from '../cli/command.ts'
import { outcome, photo } from '../features/files/scene.ts'
import { runningNode } from '../server/running.ts'
import { connected } from './connected.ts'
import { system } from '../../src/client/system.ts'

test('an upload whose source changes ends with that cause, and the next one is stored', async () => {
  const client = connected((await runningNode()).url)
  const source = `${scratchDir()}/video`
  writeFileSync(source, photo(100_000).bytes)
  const stop = client.sync.subscribe(({ files }) => {
    if (files.unsent === 0 || files.unsentBytes === 100_000) return
    stop()
    appendFileSync(source, 'more')
  })
  const changed = await openAsBlob(source)
  await expect(client.files.put(changed)).rejects.toMatchObject({ code: 'SKERRY_FILE_UNREADABLE' })
  const { blob, file } = photo()
  expect(await client.files.put(blob)).toEqual(file)
})

test.each([false, true])(
  'bytes are stored as they were at the call; offline: %s',
  async (offline) => {
    const client = connected((await runningNode()).url, { offline })
    const { bytes, blob, file } = photo()
    const padded = new Uint8Array([0, ...bytes, 0])
    const sources = [padded.subarray(1, -1), padded.slice(1, -1).buffer, new Blob([blob])]
    const putting = sources.map((source) => client.files.put(source, { type: file.type }))
    padded.fill(0)
    expect(await Promise.all(putting)).toEqual([file, file, file])
    await client.set('a', file)
    expect(bytes.equals(await client.files.bytes('a', file))).toBe(true)
    expect((await client.files.put(new Uint8Array(), { type: null as never })).type).toBe(
      'application/octet-stream',
    )
    await expect(client.files.put('text' as never)).rejects.toThrow('a file must be a Blob')
  },
)

test.each([false, true])('files go on under a renewed token; offline: %s', async (offline) => {
  const tokenFile = `${scratchDir()}/tokens.json`
  const [first, second] = ['first-0123456789abcdef', 'second-0123456789abcdef']
  const ada = { name: 'ada', rights: [{ verbs: ['read', 'write'] }] }
  const expires = new Date(Date.now() + 3_600_000)
  const tokens = [
    { ...ada, token: first, expires },
    { ...ada, token: second },
  ]
  writeFileSync(tokenFile, JSON.stringify({ tokens }))
  const node = await runningNode({ tokenFile, tokenGraceMs: 86_400_000 })
  const token = vi.fn(() => second).mockReturnValueOnce(first)
  const [client, fixed] = [
    connected(node.url, { token, offline }),
    connected(node.url, { token: first }),
  ]
  const old = await node.putFile(photo().blob)
  await node.state.set('old', old)
  await Promise.all([client.sync.caughtUp(), fixed.sync.caughtUp()])

  vi.useFakeTimers({ toFake: ['Date'], now: expires, shouldAdvanceTime: true })
  onTestFinished(() => void vi.useRealTimers())
  expect((await client.files.get('old', old)).size).toBe(old.size)
  const file = await client.files.put(photo().blob)
  await client.set('new', file)
  await expect.poll(() => node.readFile('new', file)).toBeDefined()
  expect(token).toHaveBeenCalledTimes(2)
  await expect(fixed.files.get('old', old)).rejects.toMatchObject({
    code: 'SKERRY_UNAUTHENTICATED',
  })
  expect(await outcome(node, 'old', old)).toBe('UNAUTHENTICATED')
})

describe('in simulated time', () => {
  const { blob, file } = photo(100)
  const endpoint: Endpoint = {
    ...{ url: 'http://node', token: 'token', signal: new AbortController().signal },
    renewToken: () => new Promise(vi.fn()),
  }
  type Respond = (
    piece: { at: number; size: number },
    signal: AbortSignal,
  ) => Promise<Response> | Response
  const keeping = (received: number) => Response.json({ received, complete: received === 100 })

  /** Runs a transfer against scripted answers, and resolves to its error, or to `done`. */
  async function transfer(respond: Respond, way: 'upload' | 'download' = 'upload') {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
    vi.stubGlobal('fetch', async (_url: string, { headers, body, signal }: RequestInit) => {
      const at = Number(new Headers(headers).get('upload-offset'))
      return respond({ at, size: (body as Uint8Array | undefined)?.length ?? 0 }, signal!)
    })
    onTestFinished(() => void vi.useRealTimers().unstubAllGlobals())
    const line = new FileTransport(system, () => endpoint)
    const read = async (start: number, end: number) => blob.slice(start, end)
    const running =
      way === 'upload'
        ? line.upload({ file, read, progressed: vi.fn() })
        : line.download('a', file, true)
    let end: string | undefined
    running.then(
      () => (end = 'done'),
      (error: Error) => (end = error.message),
    )
    for (let turns = 0; end === undefined && turns < 20_000; turns++) {
      await new Promise(setImmediate)
      await vi.advanceTimersToNextTimerAsync()
    }
    return end
  }

  const silence: Respond = (_piece, signal) =>
    new Promise((_resolve, reject) =>
      signal.addEventListener('abort', () => reject(new Error('aborted'))),
    )

  test.each<[string, Respond]>([
    ['status 502', ({ size }) => (size > 0 ? new Response('', { status: 502 }) : keeping(0))],
    ['failed: reset', ({ size }) => (size > 0 ? Promise.reject(new Error('reset')) : keeping(0))],
    ['keeps nothing beyond byte 0', () => keeping(0)],
    ['keeps nothing beyond byte 0', ({ at }) => keeping(at === 0 ? 50 : 0)],
    ['request to http://node got no answer', silence],
    ['token function got no answer', () => new Response('{}', { status: 401 })],
  ])('an upload without progress ends, and names its cause: %s', async (cause, respond) => {
    expect(await transfer(respond)).toContain(cause)
  })

  test.each([500, 503, 522, 530])("an upload goes on after a proxy's %d", async (status) => {
    const respond = vi
      .fn(() => keeping(100))
      .mockReturnValueOnce(new Response('<html>', { status }))
    expect(await transfer(respond)).toBe('done')
  })

  test("an upload ends at the node's own 500", async () => {
    const failure = { code: 'SKERRY_WRITE_FAILED', message: 'the disk failed' }
    const respond = vi.fn(() => Response.json(failure, { status: 500 }))
    expect(await transfer(respond)).toBe('the disk failed')
    expect(respond).toHaveBeenCalledOnce()
  })

  test('a download that gets only empty pieces ends', async () => {
    const empty = () =>
      new Response('', { status: 206, headers: { 'content-range': 'bytes 0-0/100' } })
    expect(await transfer(empty, 'download')).toContain('sends nothing beyond byte 0')
  })

  test('an upload goes on for as long as it makes progress, however often it is interrupted', async () => {
    let received = 0
    const flaky: Respond = ({ size }) => {
      if (size === 0) return keeping(received)
      received++
      throw new Error('reset')
    }
    expect(await transfer(flaky)).toBe('done')
  })
})
