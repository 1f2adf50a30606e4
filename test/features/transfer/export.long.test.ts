import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  appendFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { text as textOf } from 'node:stream/consumers'
import { gunzipSync } from 'node:zlib'
import { expect, onTestFinished, test } from 'vitest'
import { freePort } from '../../support/free-port.ts'
import { runningNode } from '../../server/running.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'

async function countries(url: string, count: number): Promise<void> {
  const lines = Array.from({ length: count }, (_, n) => {
    const timestamp = 1_700_000_000_000_000_000n + BigInt(n)
    return `{"path":"countries/c${n}","created":${timestamp},"updated":0,"origin":"atlas","data":{"n":${n}}}`
  })
  const body = lines.join('\n')
  const response = await fetch(`${url}/_skerry/import`, { method: 'POST', body })
  expect(await response.json()).toEqual({ entries: count, changed: count })
}

const listOf = async (url: string): Promise<string> => (await fetch(`${url}/countries/*`)).text()

test('an export imported into another node gives the same lists, exact times included', async () => {
  const [from, to] = [await runningNode(), await runningNode()]
  await countries(from.url, 2500)
  await run(['set', 'settings', '{"theme":"dark"}', '--url', from.url])
  const file = join(scratchDir(), 'all.ndjson.gz')
  const exported = await run(['export', file, '--url', from.url])
  expect(exported).toMatchObject({ code: 0, stdout: '', stderr: '2,501 entries exported\n' })
  expect(gunzipSync(readFileSync(file)).toString().trimEnd().split('\n')).toHaveLength(2501)

  const imported = await run(['import', file, '--url', to.url])
  expect(imported.stderr).toBe('2,501 entries imported, 2,501 of them new\n')
  expect(await listOf(to.url)).toBe(await listOf(from.url))
  const again = await run(['import', file, '--url', to.url])
  expect(again.stderr).toBe('2,501 entries imported, 0 of them new\n')
})

test('an import says which entries stay deleted, and --into brings back those of one glob', async () => {
  const { url, state } = await runningNode()
  const skerry = (...words: string[]) => run([...words, '--url', url])
  await countries(url, 3)
  await state.set('sales/1', 1)
  const [all, some] = [join(scratchDir(), 'all.ndjson'), join(scratchDir(), 'some.ndjson')]
  await skerry('export', all)
  await skerry('export', some, '--key', 'countries/*')
  await state.delete('countries/*')
  expect((await skerry('import', all)).stderr).toMatch(
    /^1 entry imported, 0 of them new\n3 entries stay deleted, .*--into/,
  )
  const mixed = await skerry('import', all, '--into', 'countries/*')
  expect([mixed.code, await listOf(url)]).toEqual([1, '[]'])
  expect(mixed.stderr).toContain('--into would mix')
  await skerry('import', some, '--into', 'countries/*')
  expect(JSON.parse(await listOf(url))).toHaveLength(3)
})

test('export and import of some keys only; - is stdout', async () => {
  const { url } = await runningNode()
  await countries(url, 3)
  await run(['set', 'settings', '1', '--url', url])
  const some = await run(['export', '-', '--key', 'countries/c1', 'settings', '--url', url])
  const paths = some.stdout
    .trim()
    .split('\n')
    .map((line) => (JSON.parse(line) as { path: string }).path)
  expect(paths).toEqual(['countries/c1', 'settings'])
  const file = join(scratchDir(), 'some.ndjson')
  writeFileSync(file, some.stdout)
  const other = await runningNode()
  const { stderr } = await run(['import', file, '--key', 'settings', '--url', other.url])
  expect(stderr).toBe('1 entry imported, 1 of them new\n')
})

test('an import that a bad line ended names the line, keeps what came before, and goes on from there', async () => {
  const [from, to] = [await runningNode(), await runningNode()]
  await countries(from.url, 2500)
  const file = join(scratchDir(), 'all.ndjson')
  await run(['export', file, '--url', from.url])
  const whole = readFileSync(file, 'utf8')
  const lines = whole.split('\n')
  lines[2200] = '{"path":"countries/x"}'
  writeFileSync(file, lines.join('\n'))
  const broken = await run(['import', file, '--url', to.url])
  expect(broken.code).toBe(1)
  expect(broken.stderr).toMatch(
    /^SKERRY_IMPORT_INVALID: lines 2001 to 2500 of .*line 201 of the request/,
  )
  expect(JSON.parse(await listOf(to.url))).toHaveLength(2000)

  // Whoever fixes the file changes it: all of it is merged again, and that changes nothing twice.
  writeFileSync(file, whole)
  const mended = await run(['import', file, '--url', to.url])
  expect(mended.stderr).toBe('2,500 entries imported, 500 of them new\n')
  expect(await listOf(to.url)).toBe(await listOf(from.url))
  expect(readdirSync(join(file, '..'))).toEqual(['all.ndjson'])
})

test('an interrupted import goes on with the first line that is not acknowledged', async () => {
  const [from, to] = [await runningNode(), await runningNode()]
  await countries(from.url, 2500)
  const file = join(scratchDir(), 'all.ndjson')
  await run(['export', file, '--url', from.url])
  const lines = readFileSync(file, 'utf8').trimEnd().split('\n')
  lines.push('{}')
  writeFileSync(file, lines.join('\n'))
  expect((await run(['import', file, '--url', to.url])).code).toBe(1)
  // The same file: only what was not acknowledged is sent again.
  const { stderr } = await run(['import', file, '--url', to.url])
  expect(stderr).toMatch(/^SKERRY_IMPORT_INVALID: lines 2001 to 2501 of /)
  const bookmark = JSON.parse(readFileSync(`${file}.imported`, 'utf8')) as { lines: number }
  expect(bookmark.lines).toBe(2000)
  expect(JSON.parse(await listOf(to.url))).toHaveLength(2000)
})

test('an interrupted import begins anew for other keys, and for a node that has lost its data', async () => {
  const [from, port] = [await runningNode(), await freePort()]
  const url = `http://127.0.0.1:${port}`
  const file = join(scratchDir(), 'all.ndjson')
  await countries(from.url, 2500)
  await run(['export', file, '--url', from.url])
  appendFileSync(file, '{}\n')
  const to = await runningNode({ port })
  for (const flags of [['--key', 'users/*'], []]) {
    const { stderr } = await run(['import', file, '--url', url, ...flags])
    expect(stderr).toMatch(/^SKERRY_IMPORT_INVALID: lines 2001 to 2501 of /)
  }
  expect(JSON.parse(await listOf(url))).toHaveLength(2000)
  await to.close()
  await runningNode({ port })
  await run(['import', file, '--url', url])
  expect(JSON.parse(await listOf(url))).toHaveLength(2000)
})

test('an import works where nothing can be written beside the file', async () => {
  const [from, to] = [await runningNode(), await runningNode()]
  await countries(from.url, 2001)
  const file = join(scratchDir(), 'all.ndjson')
  await run(['export', file, '--url', from.url])
  mkdirSync(`${file}.imported.next`)
  const { code, stderr } = await run(['import', file, '--url', to.url])
  // A slow import tries to save its bookmark, and warns before.
  expect(stderr).toMatch(/^(if interrupted, .*\n)?2,001 entries imported, 2,001 of them new\n$/)
  expect(code).toBe(0)
  // Only who has to repeat it needs to know.
  appendFileSync(file, '{}\n')
  const broken = await run(['import', file, '--url', to.url])
  expect(broken.stderr).toMatch(
    /^if interrupted, the import starts over: EISDIR.*\nSKERRY_IMPORT_INVALID/,
  )
})

test('an import works with a node that accepts only short requests', async () => {
  const from = await runningNode()
  const to = await runningNode({ bodyLimitBytes: 20_000 })
  await countries(from.url, 4500)
  const file = join(scratchDir(), 'all.ndjson')
  await run(['export', file, '--url', from.url])
  const { stderr } = await run(['import', file, '--url', to.url])
  expect(stderr).toBe('4,500 entries imported, 4,500 of them new\n')
  expect(await listOf(to.url)).toBe(await listOf(from.url))
  // A single line that is too long stays an error, which names it.
  const long = `{"path":"a","created":1,"updated":0,"data":"${'a'.repeat(20_000)}"}`
  writeFileSync(file, `{"path":"b","created":1,"updated":0,"data":1}\n${long}\n`)
  expect((await run(['import', file, '--url', to.url])).stderr).toMatch(
    /^SKERRY_BODY_TOO_LARGE: lines 1 to 2 of /,
  )
  expect((await run(['get', 'b', '--url', to.url])).code).toBe(0)
})

test('an import goes to an address at which several nodes answer in turn', async () => {
  const nodes = [await runningNode(), await runningNode()]
  const file = join(scratchDir(), 'all.ndjson')
  const from = await runningNode()
  await countries(from.url, 6500)
  await run(['export', file, '--url', from.url])
  let asked = 0
  const balancer = createServer((received, answer) => {
    const { method, url, headers } = received
    const address = new URL(url!, nodes[asked++ % 2]!.url)
    const passed = request(address, { method, headers }, (answered) => {
      answered.pipe(answer.writeHead(answered.statusCode!, answered.headers))
    })
    received.pipe(passed.on('error', () => answer.destroy()))
    answer.once('close', () => passed.destroy())
  })
  onTestFinished(() => void balancer.close())
  await once(balancer.listen(0, '127.0.0.1'), 'listening')
  const { port } = balancer.address() as AddressInfo

  const { stderr } = await run(['import', file, '--url', `http://127.0.0.1:${port}`])
  expect(stderr).toBe('6,500 entries imported, 6,500 of them new\n')
  const lists = await Promise.all(nodes.map(({ url }) => listOf(url)))
  const entries = lists.flatMap((list) => JSON.parse(list) as { path: string }[])
  const paths = entries.map(({ path }) => path)
  expect(new Set(paths).size).toBe(6500)
})

test('an export into a pipe or device is written there, and takes nothing away', async () => {
  const { url } = await runningNode()
  await countries(url, 3)
  const pipe = join(scratchDir(), 'pipe')
  execFileSync('mkfifo', [pipe])
  const exports = [
    () => run(['export', pipe, '--url', url]),
    async () => {
      const { exportLines } = await import('../../../src/events/reading/export.ts')
      return exportLines(Readable.from([['1', '2'], ['3']]), pipe)
    },
  ]
  for (const exported of exports) {
    const reader = spawn('cat', [pipe])
    onTestFinished(() => void reader.kill())
    const read = textOf(reader.stdout)
    await exported()
    expect(statSync(pipe).isFIFO()).toBe(true)
    expect((await read).trimEnd().split('\n')).toHaveLength(3)
  }
})

test('an export leaves no half-written file behind', async () => {
  const directory = scratchDir()
  const file = join(directory, 'all.ndjson')
  expect(await run(['export', file, '--url=http://127.0.0.1:9'])).toMatchObject({ code: 1 })
  expect(readdirSync(directory)).toEqual([])
  const { url } = await runningNode()
  const nowhere = await run(['export', join(directory, 'no', 'file'), '--url', url])
  expect(nowhere.stderr).toMatch(/^SKERRY_FILE_FAILED: /)
  expect(nowhere.code).toBe(1)
  const missing = await run(['import', file, '--url', url])
  expect(missing.stderr).toMatch(/^SKERRY_FILE_FAILED: /)
})
