import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { Readable } from 'node:stream'
import { expect, onTestFinished, test, vi } from 'vitest'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { failure, runningNode } from '../../server/running.ts'
import { truncateAsOnWindows } from '../../support/windows.ts'
import { onDisk, outcome, photo, sha, stored } from './scene.ts'

const post = ({ url }: { url: string }, query: string, body: Uint8Array | string, headers = {}) =>
  fetch(`${url}/_skerry/files${query}`, { method: 'POST', body, headers })

test.for([
  ['disk', onDisk],
  ['memory', runningNode],
] as const)('a file on %s is served with ranges and its ETag', async ([, open]) => {
  const node = await open()
  const { bytes, file } = photo(1_200_000)
  expect(await (await post(node, '', bytes, { 'content-type': 'image/jpeg' })).json()).toEqual(file)
  await node.state.set('checks/ä 1', { photos: [{ ...file, size: 1 }] })
  const get = (headers = {}, method = 'GET') =>
    fetch(`${node.url}/_skerry/files/checks/ä 1`, { headers, method })
  expect(await outcome(node, 'checks/ä 1', file)).toBe('whole')
  expect(Object.fromEntries((await get({}, 'HEAD')).headers)).toMatchObject({
    etag: `"${file.$file}"`,
    'content-type': 'image/jpeg',
    'content-length': '1200000',
  })
  const part = await get({ range: 'bytes=524280-524299' })
  expect([part.status, part.headers.get('content-range')]).toEqual([
    206,
    'bytes 524280-524299/1200000',
  ])
  expect(Buffer.from(await part.arrayBuffer())).toEqual(bytes.subarray(524_280, 524_300))
  expect((await get({ range: 'bytes=1200000-' })).status).toBe(416)
  expect((await get({ range: 'bytes=5-', 'if-range': '"other"' }, 'HEAD')).status).toBe(200)
  expect((await get({ 'if-none-match': `"${file.$file}"` })).status).toBe(304)
  expect(await outcome(node, 'empty', await stored(node, 'empty', 0))).toBe('whole')
})

test('a file that has not arrived is not here yet, and its pieces outlive a restart', async () => {
  const data = scratchDir()
  let node = await onDisk({ data })
  const { bytes, file } = photo(100)
  const piece = (at: number, body: Uint8Array) =>
    post(node, `?file=${file.$file}&size=100`, body, { 'upload-offset': at })
  expect(await outcome(node, 'a', file)).toBe('FILE_UNKNOWN')
  await node.state.set('a', file)
  expect(await failure(await piece(0, Buffer.alloc(100)))).toEqual({
    status: 422,
    code: 'SKERRY_FILE_DAMAGED',
  })
  await piece(0, bytes.subarray(0, 60))
  await node.close()
  node = await onDisk({ data })
  expect(node.status().fileTransfers).toMatchObject({ awaited: 1 })
  expect(await outcome(node, 'a', file)).toBe('FILE_NOT_HERE')
  expect(await (await piece(0, bytes.subarray(0, 60))).json()).toEqual({
    received: 60,
    complete: false,
  })
  expect(await (await piece(60, bytes.subarray(60))).json()).toEqual({
    received: 100,
    complete: true,
  })
  expect(await outcome(node, 'a', file)).toBe('whole')
  expect(node.status().fileTransfers).toMatchObject({ awaited: 0 })
})

test('bad uploads are refused, and leave no bytes', async () => {
  const data = scratchDir()
  const node = await onDisk({ data, maxFileBytes: 600_000 })
  const named = `?file=${'a'.repeat(64)}`
  for (const [query, size, code] of [
    ['', 2_000_000, 'FILE_TOO_LARGE'],
    [`${named}&size=600001`, 0, 'FILE_TOO_LARGE'],
    [`${named}&size=600000`, 600_000, 'BODY_TOO_LARGE'],
    [`${named}&size=1`, 2, 'REQUEST_INVALID'],
    [named, 1, 'REQUEST_INVALID'],
    ['?file=../a&size=1', 1, 'REQUEST_INVALID'],
    ['?path=a/*', 1, 'PATH_INVALID'],
  ] as const) {
    expect((await failure(await post(node, query, Buffer.alloc(size)))).code).toBe(`SKERRY_${code}`)
  }
  expect([existsSync(`${data}/files`), node.status().fileTransfers]).toEqual([false, undefined])
  const body = photo(2_000_000).blob.stream()
  expect(
    (await fetch(`${node.url}/_skerry/files`, { method: 'POST', body, duplex: 'half' })).status,
  ).toBe(413)
  expect(readdirSync(`${data}/files`)).toEqual([])
  const generous = await onDisk({ maxFileBytes: 1e15 })
  expect(await failure(await post(generous, `${named}&size=${9e14}`, ''))).toEqual({
    status: 507,
    code: 'SKERRY_FILES_FULL',
  })
})

test('a content type that a browser would execute is never served as declared', async () => {
  const node = await runningNode()
  const file = await stored(node, 'a')
  for (const type of [
    'text/html',
    'text/javascript',
    'image/x+xml',
    'image/png,text/html',
    'a\nb',
    5,
  ]) {
    await node.state.set('a', { ...file, type })
    const { headers } = await fetch(`${node.url}/_skerry/files/a`, { method: 'HEAD' })
    expect(headers.get('content-type')).toBe('application/octet-stream')
    expect(headers.get('content-security-policy')).toMatch(/^sandbox;/)
  }
})

test('the commands put, get, back up, restore and check files', async () => {
  truncateAsOnWindows()
  const dir = scratchDir()
  const node = await onDisk({ data: `${dir}/data` })
  const { bytes, file } = photo(700_000, 'image/png')
  const url = ['--url', node.url]
  writeFileSync(`${dir}/in.png`, bytes)
  expect(JSON.parse((await run(['file', 'put', `${dir}/in.png`, ...url])).stdout)).toEqual(file)
  await node.state.set('a', { file })
  const empty = await stored(node, 'empty', 0)
  const get = (begun: Uint8Array) => {
    writeFileSync(`${dir}/out.${file.$file.slice(0, 12)}.part`, begun)
    return run(['file', 'get', 'a', `${dir}/out`, ...url])
  }
  expect((await get(Buffer.alloc(1000))).stderr).toContain('SKERRY_FILE_DAMAGED')
  await get(bytes.subarray(0, 1000))
  expect(sha(readFileSync(`${dir}/out`))).toBe(file.$file)
  await run(['file', 'get', 'a', `${dir}/whole`, ...url])
  expect(sha(readFileSync(`${dir}/whole`))).toBe(file.$file)
  expect((await run(['export', `${dir}/entries`, ...url])).stderr).toContain('not their bytes')

  await run(['backup', `${dir}/running`, ...url])
  await node.close()
  await run(['backup', `${dir}/resting`, '--data', `${dir}/data`])
  for (const backup of [`${dir}/running`, `${dir}/resting`]) {
    await run(['restore', backup, '--data', `${backup}-data`])
    const restored = await onDisk({ data: `${backup}-data` })
    expect([await outcome(restored, 'a', file), await outcome(restored, 'empty', empty)]).toEqual([
      'whole',
      'whole',
    ])
  }
  expect((await run(['check', `${dir}/data`])).stdout).toContain('is whole')
  writeFileSync(`${dir}/data/files/${file.$file}`, bytes.subarray(1))
  expect((await run(['check', `${dir}/data`])).stdout).toContain(
    `files: ${file.$file}, a file of a, is damaged`,
  )
})

test('a download has a safe name, and a text its encoding', async () => {
  const node = await runningNode()
  const served = async (bytes: Uint8Array<ArrayBuffer> | string, reference: object) => {
    await node.state.set('checks/17', { ...(await node.putFile(new Blob([bytes]))), ...reference })
    const { headers } = await fetch(`${node.url}/_skerry/files/checks/17`, { method: 'HEAD' })
    return { type: headers.get('content-type'), name: headers.get('content-disposition') }
  }
  for (const [reference, name] of [
    [{}, 'attachment; filename="17"'],
    [{ type: 'application/msword', name: 5 }, 'attachment; filename="17.doc"'],
    [{ type: 'image/png', name: 'door 2.png' }, 'inline; filename="door 2.png"'],
    [
      { name: "Köln's.doc" },
      `attachment; filename="K_ln's.doc"; filename*=UTF-8''K%C3%B6ln%27s.doc`,
    ],
    [{ name: '../a"\r\nb\u202e\ud800.doc' }, 'attachment; filename="_._a___b__.doc"'],
    [{ name: `${'a'.repeat(9000)}.doc` }, `attachment; filename="${'a'.repeat(196)}.doc"`],
  ] as const)
    expect((await served('text', reference)).name).toBe(name)
  const latin = Buffer.from('Grüße', 'latin1')
  for (const [bytes, type, shown] of [
    ['Grüße', 'text/plain', 'text/plain; charset=utf-8'],
    [latin, 'text/csv', 'text/csv; charset=utf-8'],
    [latin, 'text/plain;charset="iso-8859-1"', 'text/plain; charset=iso-8859-1'],
  ] as const)
    expect((await served(bytes, { type })).type).toBe(shown)
})

test('a suffix range longer than the file returns the whole file', async () => {
  const node = await runningNode()
  const last = async (size: number, bytes: number) => {
    await stored(node, 'a', size)
    const answer = await fetch(`${node.url}/_skerry/files/a`, {
      headers: { range: `bytes=-${bytes}` },
    })
    return [answer.status, (await answer.blob()).size]
  }
  expect([await last(10, 3), await last(10, 11), await last(0, 5)]).toEqual([
    [206, 3],
    [206, 10],
    [200, 0],
  ])
})

test('the commands accept - for stdin and stdout', async () => {
  const node = await runningNode()
  const stdin = vi.spyOn(process, 'stdin', 'get')
  onTestFinished(() => stdin.mockRestore())
  stdin.mockReturnValue(Readable.from([Buffer.from('one line\n')]) as never)
  const put = await run(['file', 'put', '-', '--name', 'log.txt', '--url', node.url])
  const file = JSON.parse(put.stdout) as object
  expect(file).toMatchObject({ size: 9, type: 'text/plain', name: 'log.txt' })
  await node.state.set('a', file)
  const got = await run(['file', 'get', 'a', '-', '--url', node.url])
  expect(got).toMatchObject({ code: 0, stdout: 'one line\n' })
})
