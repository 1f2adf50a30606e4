import { EventEmitter, once } from 'node:events'
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import type { ServerResponse } from 'node:http'
import { connect } from 'node:net'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { describe, expect, test, vi } from 'vitest'
import type { Asked } from '../../../src/cli/remote.ts'
import { skerryError } from '../../../src/core/errors.ts'
import { ImportRequests } from '../../../src/cli/transfer/import/requests.ts'
import { allBytes } from '../../../src/cli/transfer/import/source.ts'
import { PLACE_HEADER } from '../../../src/features/transfer/headers.ts'
import { ImportOrder } from '../../../src/features/transfer/server/import-order.ts'
import { turnEnd } from '../../../src/runtime/event-loop.ts'
import { scratchDir, SkerryCommand } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { ran } from '../../cli/scripted.ts'
import { TERMINAL } from '../../cli/terminal.ts'
import { runningNode } from '../../server/running.ts'

const lineOf = (path: string, more = '') =>
  `{"path":"${path}","created":1,"updated":0,"origin":"o"${more},"data":1}\n`

function fileOf(name: string, content: string | Buffer): string {
  const file = join(scratchDir(), name)
  writeFileSync(file, content)
  return file
}

describe('the routes of export and import', () => {
  async function node(options: Parameters<typeof runningNode>[0] = {}) {
    const { url, state } = await runningNode(options)
    const post = async (body: string, query = '') =>
      (await fetch(`${url}/_skerry/import${query}`, { method: 'POST', body })).text()
    return { state, post, get: (query = '') => fetch(`${url}/_skerry/export${query}`) }
  }

  test('keep who wrote an entry, put it on one line, and announce the entries of a key', async () => {
    const { state, post, get } = await node()
    const written = lineOf('a/1', ',"by":"ada","via":"shop"')
    await post(written + lineOf('b/1') + lineOf('c/1'), '?key=a/*&key=b/*')
    await state.text.set('d', '{\r\n"n":1}')
    const some = await get('?key=a/*')
    expect([some.headers.get('x-skerry-total'), await some.text()]).toEqual(['1', written])
    const all = await (await get()).text()
    expect(all.match(/(?<="data":).*/g)!.sort()).toEqual(['1}', '1}', '{  "n":1}}'])
  })

  test('export many entries, without deleted ones', async () => {
    const { state, post, get } = await node()
    const lines = Array.from({ length: 1002 }, (_, n) => lineOf(`a/${n}`))
    await post(lines.join('') + lineOf('b'))
    await state.delete('a/0')
    const answer = await get('?key=a/*')
    expect((await answer.text()).split(/(?<=\n)/).sort()).toEqual(lines.slice(1).sort())
    expect(answer.headers.get('x-skerry-total')).toBe('1001')
    expect(answer.headers.get('x-skerry-damaged')).toBe('0')
  })

  test.each([
    ['while they are counted', 1],
    ['on one connection', 3],
  ])('release the slots of exports whose caller leaves %s', async (_, pipelined) => {
    const server = await runningNode()
    await server.state.text.set('a', '1')
    let count!: () => void
    const counted = new Promise<number>((resolve) => (count = () => resolve(0)))
    const visit = vi.spyOn(server.store, 'visit').mockReturnValue(counted)
    const request = 'GET /_skerry/export HTTP/1.1\r\nhost: localhost\r\n\r\n'
    const sockets = Array.from({ length: pipelined === 1 ? 2 : 1 }, () =>
      connect(Number(new URL(server.url).port), '127.0.0.1'),
    )
    for (const socket of sockets) socket.write(request.repeat(pipelined))
    await expect.poll(() => visit.mock.calls).toHaveLength(sockets.length)
    await Promise.all(sockets.map((socket) => once(socket.end().resume(), 'close')))
    await fetch(`${server.url}/healthz`)
    count()
    // Both places are free again if two further exports reach their count.
    visit.mockClear().mockReturnValue(new Promise((resolve) => (count = () => resolve(0))))
    const exports = [1, 2].map(async () => (await fetch(`${server.url}/_skerry/export`)).text())
    await expect.poll(() => visit.mock.calls).toHaveLength(2)
    count()
    expect((await Promise.all(exports)).join('').match(/"path":"a"/g)).toHaveLength(2)
  })

  test('accept at most 10,000 lines in a request', async () => {
    const { post } = await node()
    expect(await post(lineOf('a').repeat(10_000), '?key=b')).toBe('{"entries":0,"changed":0}')
    expect(await post(lineOf('a').repeat(10_001))).toContain('at most 10000')
  })

  test('refuse an invalid pattern, and an author that is not a string', async () => {
    const { post, get } = await node()
    expect((await get('?key=a//b')).status).toBe(400)
    expect(await post(lineOf('a'), '?key=a&key=a//b')).toContain('SKERRY_PATH_INVALID')
    expect(await post(lineOf('a') + lineOf('b', ',"by":7'))).toMatch(/line 2 .*'by' should be text/)
  })
})

describe('the order of imports', () => {
  function ordered() {
    const order = new ImportOrder()
    return (place: string, response = new EventEmitter()) =>
      order
        .run(place, response as ServerResponse, (turn) => turn())
        .then(
          () => 'merged',
          ({ code }: { code: string }) => code.replace('SKERRY_IMPORT_', ''),
        )
  }

  test('is kept for the hundred that were active last, however long they are', async () => {
    const send = ordered()
    for (let n = 0; n < 100; n++) await send(`i${n} 0`)
    for (let n = 1; n < 20; n++) expect(await send(`i0 ${n}`)).toBe('merged')
    await send('new 0')
    expect(await Promise.all(['i1 1', 'i2 1', 'i0 20'].map((place) => send(place)))).toEqual([
      ...['UNORDERED', 'merged', 'merged'],
    ])
  })

  test('has few requests wait, and none whose caller has left', async () => {
    const [send, response] = [ordered(), new EventEmitter()]
    await send('a 0')
    const waiting = [2, 3, 4, 5, 6, 7, 8].map((n) => send(`a ${n}`, response))
    expect(await send('a 9')).toBe('UNORDERED')
    response.emit('close')
    expect(new Set(await Promise.all(waiting))).toEqual(new Set(['UNORDERED']))
  })

  test('merges only one of two requests with the same number', async () => {
    const send = ordered()
    await send('a 0')
    expect(await Promise.all([send('a 1'), send('a 1')])).toEqual(['merged', 'UNORDERED'])
  })
})

describe('an import', () => {
  async function sent(bodies: string[], answer: (asked: Asked) => object) {
    const ask = vi.fn(async (_method: string, _target: string, asked: Asked) => {
      await turnEnd()
      return { headers: answer(asked), text: async () => '{"entries":1,"changed":0}' }
    })
    async function* batches() {
      for (const body of bodies) yield { body: Buffer.from(body), from: 1, upTo: 1 }
    }
    const merged = []
    for await (const batch of new ImportRequests({ ask } as never, '').merge(batches(), 'file'))
      merged.push(batch.entries)
    return { merged, asked: ask.mock.calls.map(([, , asked]) => asked) }
  }

  test('has three requests under way once the node keeps their order', async () => {
    const { asked } = await sent(Array<string>(6).fill('1\n'), () => ({ [PLACE_HEADER]: '' }))
    expect(asked.map(({ behind }) => behind)).toEqual([0, 0, 1, 2, 2, 2])
    expect(asked[0]!.signal!.aborted).toBe(true)
  })

  test('does not send a size again that was too large', async () => {
    const { merged, asked } = await sent(['1\n2222\n', '3333\n4\n'], ({ body }) => {
      if (body!.length > 5) throw skerryError('BODY_TOO_LARGE', 5)
      return {}
    })
    expect(merged).toEqual([2, 2])
    expect(asked.slice(2).map(({ body }) => String(body))).toEqual([
      '1\n',
      '2222\n',
      '3333\n',
      '4\n',
    ])
  })

  test('of records sends about 1 MiB a request, and a larger record alone', async () => {
    const sizes = [1100, 400, 400, 400, 400]
    const file = fileOf('a.json', JSON.stringify(sizes.map((kib) => 'x'.repeat(kib * 1024))))
    const { asked } = await ran(`import ${file} --into a/*`)
    const batches = asked.filter((request) => request.includes('_skerry/batch'))
    expect(batches.map((request) => request.match(/"op":"push"/g)?.length)).toEqual([1, 2, 2])
  })

  test.each([
    ['WRITE_UNSETTLED', 'these may or may not have been written'],
    ['NODE_UNREACHABLE', 'these may or may not have been written'],
    ['FORBIDDEN', 'none of these is written'],
  ])('of records that ends with %s says: %s', async (code, said) => {
    const answer = [503, `{"code":"SKERRY_${code}","message":"no"}`] as const
    const { stderr } = await ran(`import ${fileOf('a.json', '[1]')} --into a/*`, answer)
    expect(stderr).toContain(`no; ${said}, nothing before them was, and none after them`)
  })

  test('of records reads a file up to its limit, counted when unpacked', async () => {
    const mebibyte = gzipSync(Buffer.alloc(2 ** 20, 'x'))
    expect(await allBytes(fileOf('a.gz', mebibyte))).toHaveLength(2 ** 20)
    const large = fileOf('b.gz', Buffer.concat(Array.from({ length: 257 }, () => mebibyte)))
    await expect(allBytes(large)).rejects.toThrow('over 256 MiB')
  })
})

test('an export is private, and counts the entries of each key by themselves', async () => {
  const file = fileOf('all.part', 'left').replace('.part', '')
  const answer = (total: number) =>
    [200, '{}\n', { 'x-skerry-total': total, 'x-skerry-damaged': 1 }] as const
  const { code, stderr } = await ran(`export ${file} --key a b`, answer(1))
  expect(code).toBe(1)
  expect(stderr).toBe("2 entries exported\n2 entries are damaged on the node's disk and missing\n")
  expect([readFileSync(file, 'utf8'), statSync(file).mode & 0o777]).toEqual(['{}\n{}\n', 0o600])
  expect((await ran('export - --key a b', answer(1), answer(2))).stderr).toContain('1 of 2 entries')
})

test('on a terminal, export and import show their progress', async () => {
  const { url } = await runningNode()
  const shown = async (stdin: string, ...args: string[]) =>
    (await new SkerryCommand([...args, `--url=${url}`], TERMINAL, stdin).ending()).stderr
  expect(await shown(lineOf('a') + lineOf('b'), 'import', '-')).toMatch(/2 lines[^]*2 entries imp/)
  expect(await shown('[1]', 'import', '-', '--into=c/*')).toContain(' 1/1 records')
  expect(await shown('', 'export', '-')).toContain(' 3/3 entries')
})

test('an export to stdout equals one to a file, and is escaped only on a terminal', async () => {
  const { url, state } = await runningNode()
  await state.set('stock/1', { name: 'é\u009b2J', left: 5 })
  await state.add('stock/1', { left: -1 })
  const file = join(scratchDir(), 'all.ndjson')
  await run(['export', file, '--url', url])
  const [text, args] = [readFileSync(file, 'utf8'), ['export', '-', '--url', url]]
  expect((await run(args)).stdout).toBe(text)
  const terminal = { NODE_OPTIONS: TERMINAL.NODE_OPTIONS.replace('stderr', 'stdout') }
  const { stdout } = await new SkerryCommand(args, terminal).ending()
  expect(stdout).toBe(text.replaceAll('\u009b', '\\u009b'))
})

describe('sql', () => {
  test('prints a table, CSV or JSON of every kind of value', async () => {
    const data = scratchDir()
    await (await runningNode({ memory: false, data })).close()
    const printed = async (...args: string[]) =>
      (await run(['sql', ...args], { SKERRY_DATA: data })).stdout
    const rows =
      "select x'0aff' b, 'a' || char(27, 10) || ';' t union all select '-1.5', '-a' -- ; x"
    expect(await printed(rows)).toBe('b     t\n0aff  a\\u001b\\n;\n-1.5  -a\n')
    expect(await printed(rows, '--csv')).toBe(`b,t\n0aff,"a\x1b\n;"\n-1.5,'-a\n`)
    expect(JSON.parse(await printed(rows, '--json'))).toEqual([
      { b: '0aff', t: 'a\x1b\n;' },
      { b: '-1.5', t: '-a' },
    ])
    expect(await printed('select 1 where 0', '--json')).toBe('[]\n')
    expect((await run(['sql', rows, '--csv', '--json'])).code).toBe(2)
    // Each 10,000 rows are aligned by themselves.
    const long =
      "with n(i) as (select 1 union all select i + 1 from n limit 10000) select iif(i = 10000, 'wide', 'a') a, 1 b from n"
    expect((await printed(long)).slice(-13)).toBe('a  1\nwide  1\n')
  })
})
