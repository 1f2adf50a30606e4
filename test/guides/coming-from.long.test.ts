import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { run } from '../cli/command.ts'
import { freePort, skipWithoutAddress } from '../support/free-port.ts'
import { root } from '../repo/sources.ts'
import { type Block, blocks } from './blocks.ts'

const execute = promisify(execFile)
const programs = blocks.filter(
  ({ page, code }) => page.startsWith('docs/coming-from/') && code.startsWith('import '),
)
const nameOf = ({ page, language }: Block) => `${basename(page, '.md')}-${language}`

/** A project that has the packed package, with the dependencies of this repository. */
let dir: string

beforeAll(async () => {
  dir = mkdtempSync(join(tmpdir(), 'skerry-ported-'))
  await execute('npm', ['pack', '--ignore-scripts', '--pack-destination', dir], { cwd: root })
  const [packed] = readdirSync(dir)
  const own = join(dir, 'node_modules/skerry')
  mkdirSync(own, { recursive: true })
  await execute('tar', ['-xzf', join(dir, packed!), '-C', own, '--strip-components=1'])
  symlinkSync(join(root, 'node_modules'), join(own, 'node_modules'))
  symlinkSync(join(root, 'node_modules/@types'), join(dir, 'node_modules/@types'))
}, 300_000)

afterAll(() => rmSync(dir, { recursive: true, force: true }))

/** Saves the first or `nth` program of a page, with other addresses if need be, and returns the name of its file. */
function saved(page: string, changes: Readonly<Record<string, string>> = {}, nth = 0): string {
  const program = programs.filter((each) => each.page === page)[nth]!
  let { code } = program
  for (const [printed, used] of Object.entries(changes)) {
    expect(code).toContain(printed)
    code = code.replaceAll(printed, used)
  }
  const file = `${nameOf(program)}.m${program.language}`
  writeFileSync(join(dir, file), code)
  return file
}

async function outputOf(page: string, nth = 0): Promise<string> {
  return (await execute(process.execPath, [saved(page, {}, nth)], { cwd: dir, timeout: 120_000 }))
    .stdout
}

test('each program compiles under tsc --strict, and has a test below', async () => {
  const files = programs.map((program) => `${nameOf(program)}.mts`)
  expect(programs.map(nameOf)).toEqual([
    'alldata-ts',
    'pantheon-ts',
    'pivot-ts',
    'pivot-js',
    'pouchdb-js',
  ])
  for (const [at, { code }] of programs.entries()) writeFileSync(join(dir, files[at]!), code)
  const tsc = join(root, 'node_modules/typescript-7/bin/tsc')
  const flags = '--strict --noEmit --module nodenext --target es2023 --types node'.split(' ')
  const compiled = execute(process.execPath, [tsc, ...flags, ...files], { cwd: dir })
  expect((await compiled.catch((error: { stdout: string }) => error)).stdout).toBe('')
  await compiled
}, 300_000)

test('the program for alldata copies an event to both peers, and takes theirs', async (context) => {
  await skipWithoutAddress(context, '127.0.0.3')
  const [port, peerPort] = [await freePort(), await freePort()]
  const got: Record<string, unknown> = {}
  for (const host of ['127.0.0.2', '127.0.0.3']) {
    // Like alldata-peer-server-http: POST, JSON, 201.
    const peer = createServer((request, response) => {
      void text(request).then((body) => {
        got[host] = JSON.parse(body)
        response.writeHead(request.method === 'POST' ? 201 : 405).end()
      })
    })
    onTestFinished(() => void peer.close().closeAllConnections())
    await once(peer.listen(peerPort, host), 'listening')
  }
  const file = saved('docs/coming-from/alldata.md', {
    ...{ "'/data'": "'./data'", '10.0.0.': '127.0.0.' },
    ...{ 'port: 80,': `port: ${port},`, 'port: 8080,': `port: ${peerPort},` },
  })
  const child = spawn(process.execPath, [file], { cwd: dir, stdio: ['ignore', 'pipe', 'inherit'] })
  onTestFinished(() => void child.kill())
  let said = ''
  child.stdout.on('data', (chunk: Buffer) => (said += chunk.toString()))
  await expect.poll(() => said.match(/listening/g), { timeout: 60_000 }).toHaveLength(2)

  const post = async (at: string, body: string) =>
    (await fetch(`http://${at}/`, { method: 'POST', body })).status
  expect(await post(`localhost:${port}`, '{"celsius":21}')).toBe(201)
  const copy = { key: expect.stringMatching(/^\d{8}T\d{18}$/) as string, event: { celsius: 21 } }
  await expect
    .poll(() => got, { timeout: 60_000 })
    .toEqual({ '127.0.0.2': copy, '127.0.0.3': copy })

  const [replica, own] = [JSON.stringify(got['127.0.0.2']), `127.0.0.1:${peerPort}`]
  expect(await post(own, replica), 'a peer that sends it again').toBe(201)
  expect(await post(own, replica.replace(':21}', ':22}')), 'another event').toBe(500)
  expect(await post(own, 'no JSON')).toBe(400)
  expect((await fetch(`http://localhost:${port}/`)).status).toBe(405)
})

test('the program for pantheon deals out keys, and again after a death', async () => {
  const output = await outputOf('docs/coming-from/pantheon.md')
  expect(output.match(/^node-[12] \[ 'feed-\d', 'feed-\d' \]$/gm)).toHaveLength(2)
  expect(output).toMatch(/^node-2 died \[( 'feed-\d',?){4} \]$/m)
})

test('the usage of pivot writes at a node whose leader is gone', async () => {
  expect(await outputOf('docs/coming-from/pivot.md')).toBe("[ 'settings', 'users/ada' ]\n")
})

test('the program for pivot fills an external store through its own HTTP client', async () => {
  const output = await outputOf('docs/coming-from/pivot.md', 1)
  expect(output).toMatch(/^shop calls GET \/_pivot\/pivot\/users/m)
  expect(output).toMatch(/^the shop has \{"since":\d+\}$/m)
  expect(readdirSync(join(dir, 'shop-users'))).not.toEqual([])
})

test('an empty leader is still refused as a flag, where it may be an unset variable', async () => {
  const { code, stderr } = await run(['serve', '--memory', '--port', '0', '--leader', ''])
  expect([code, stderr]).toEqual([expect.toSatisfy(Boolean), expect.stringContaining('leader')])
})

test('the program for PouchDB prints each document without its revision', async () => {
  const notes = blocks.find(
    ({ page, language }) => page.endsWith('pouchdb.md') && language === 'json',
  )
  writeFileSync(join(dir, 'notes.json'), notes!.code)
  expect(await outputOf('docs/coming-from/pouchdb.md')).toBe(
    '{"_id":"a","text":"Buy rope"}\n{"_id":"mia@example.org","text":"Call"}\n',
  )
})
