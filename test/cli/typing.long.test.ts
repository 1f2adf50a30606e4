import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text as textOf } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { NODE_HEADER } from '../../src/core/headers.ts'
import { createServer, type Server } from '../../src/index.ts'
import { type Ending, MAIN, scratchDir, SkerryCommand } from './command.ts'
import { run } from './in-process.ts'

// The command line as users type it: slips must neither overwrite data nor call anybody else.

let node: Server

beforeAll(async () => {
  node = await createServer({ memory: true, port: 0 })
  await node.listen()
  await node.state.set('users/ada', { name: 'Ada' })
  await node.state.set('settings', { theme: 'dark' })
})

afterAll(() => node.close())

function skerry(...args: string[]): Promise<Ending> {
  return run(args, { SKERRY_URL: node.url })
}

/** A command whose output is closed before it has said anything. */
function endedEarly(...args: string[]): Promise<{ code: unknown; stderr: string }> {
  const child = spawn(process.execPath, [MAIN, ...args], { stdio: ['ignore', 'pipe', 'pipe'] })
  child.stdout.destroy()
  const ended = once(child, 'close')
  const said = textOf(child.stderr)
  return Promise.all([ended, said]).then(([[code], stderr]) => ({ code: code as unknown, stderr }))
}

function typed(stdin: string | Buffer, ...args: string[]): Promise<Ending> {
  return new SkerryCommand(args, { SKERRY_URL: node.url }, stdin).ending()
}

test('a path may begin with a slash, and never names another host', async () => {
  expect(await skerry('get', '/users/ada')).toMatchObject({ code: 0, stdout: '{"name":"Ada"}\n' })
  expect(await skerry('set', '/box', '1')).toMatchObject({ code: 0, stdout: 'box\n' })
  const twice = await skerry('get', '//users/ada')
  expect(twice).toMatchObject({ code: 1 })
  expect(twice.stderr).toMatch(/^SKERRY_(PATH_INVALID|NOT_FOUND): /)
})

test('--url takes host:port, and keeps the path that a proxy gives a node', async () => {
  const { host } = new URL(node.url)
  expect(await skerry('get', 'settings', '--url', host)).toMatchObject({ code: 0 })
  const asked: string[] = []
  const proxy = createHttpServer((request, response) => {
    asked.push(request.url!)
    response.setHeader(NODE_HEADER, 'shop').end('{"data":1}')
  }).listen(0, '127.0.0.1')
  await once(proxy, 'listening')
  const { port } = proxy.address() as AddressInfo
  const { stdout } = await skerry('get', 'a/b', '--url', `http://127.0.0.1:${port}/shop/`)
  proxy.close()
  expect({ asked, stdout }).toEqual({ asked: ['/shop/a/b'], stdout: '1\n' })
})

test('a push without * is refused, and overwrites nothing', async () => {
  const pushed = await skerry('push', 'settings', '{"theme":"light"}')
  expect(pushed).toMatchObject({ code: 1, stdout: '' })
  expect(pushed.stderr).toMatch(/^SKERRY_PATH_INVALID: .*settings\/\*/)
  expect((await node.state.get('settings'))?.data).toEqual({ theme: 'dark' })
})

test('a typo is reported with a suggested correction', async () => {
  const said = async (...args: string[]) => (await skerry(...args)).stderr
  expect(await said('get', 'users/*')).toMatch(/skerry list 'users\/\*'/)
  expect(await said('list', 'settings')).toMatch(/skerry get.*'settings\/\*'/)
  expect(await said('list', 'nothing-there')).toMatch(/'nothing-there\/\*'/)
  expect(await said('set', 'x', 'hello')).toMatch(/text needs quotes of its own: '"hello"'/)
  expect(await said('get', '--jsn', 'x')).toMatch(/see skerry get --help\n$/)
  expect((await skerry('-v')).stdout).toMatch(/^\d+\.\d+\.\d+\n$/)
})

test('an empty path is refused', async () => {
  const refused = await skerry('get', '')
  expect(refused).toMatchObject({ code: 2, stdout: '' })
  expect(refused.stderr).toMatch(
    /: argument value '' .*name a path, such as users\/42; see skerry get --help\n$/,
  )
})

test('a command ends quietly when nobody reads on, as with head', async () => {
  await node.state.set('long', 'x'.repeat(1_000_000))
  const ending = endedEarly('get', 'long', '--url', node.url)
  expect(await ending).toEqual({ code: 0, stderr: '' })
})

test('list prints one line an entry, whatever the data', async () => {
  await typed('{\n  "a": 1,\r\n  "b": 2\n}\n', 'set', 'lines/1', '-')
  const { stdout } = await skerry('list', 'lines/*')
  expect(stdout.trimEnd().split('\n')).toHaveLength(1)
  expect(JSON.parse(stdout.split('\t')[1]!)).toEqual({ a: 1, b: 2 })
})

test('stdin may have a byte order mark, and is refused unless it is UTF-8', async () => {
  const utf16 = Buffer.from('\ufeff{"city":"Zürich"}', 'utf16le')
  expect((await typed(utf16, 'set', 'city', '-')).stderr).toMatch(/save it as UTF-8/)
  await typed('\ufeff{"city":"Bern"}', 'set', 'city', '-')
  expect((await node.state.get('city'))?.data).toEqual({ city: 'Bern' })
  const refused = await typed(Buffer.from('{"city":"Zürich"}', 'latin1'), 'set', 'city', '-')
  expect(refused).toMatchObject({ code: 1 })
  expect(refused.stderr).toMatch(/^SKERRY_JSON_INVALID: .*save it as UTF-8/)
  expect((await node.state.get('city'))?.data).toEqual({ city: 'Bern' })
})

test('an import refuses a file in a code page, and changes nothing', async () => {
  const file = join(scratchDir(), 'old.ndjson')
  const line = '{"path":"cities/1","created":1,"updated":0,"data":"Zürich"}\n'
  writeFileSync(file, Buffer.from(line, 'latin1'))
  const refused = await skerry('import', file)
  expect(refused).toMatchObject({ code: 1 })
  expect(refused.stderr).toMatch(/^SKERRY_FILE_FAILED: .*save it as UTF-8/)
  expect(await node.state.get('cities/1')).toBeNull()
  writeFileSync(file, Buffer.from(`\ufeff${line}`, 'utf16le'))
  expect(await skerry('import', file, '--encoding', 'utf-16')).toMatchObject({ code: 0 })
  expect((await node.state.get('cities/1'))?.data).toBe('Zürich')
})
