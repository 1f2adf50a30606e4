import { writeFile } from 'node:fs/promises'
import { expect, test, vi } from 'vitest'
import { printData } from '../../src/cli/output.ts'
import { inWords } from '../../src/cli/serve/log-format.ts'
import { table } from '../../src/cli/table.ts'
import { directory } from '../server/directory.ts'
import { runningNode } from '../server/running.ts'
import { run } from './in-process.ts'

const RAW = 'a\u001b[2K\u009b1A'
const ESCAPED = String.raw`a\u001b[2K\u009b1A`

test('a CSV heading is escaped in messages, and exact in piped data', async () => {
  const [{ url }, file] = [await runningNode(), `${await directory()}/prices.csv`]
  await writeFile(file, `id,"${RAW}"\ntea,Sencha\n`)
  const args = ['import', file, '--into', 'prices/*', '--url', url]
  const { stderr } = await run([...args, '--dry-run'])
  expect(stderr).toContain(ESCAPED)
  expect(stderr).not.toMatch(/[^\P{Cc}\n]/u)
  await run(args)
  for (const line of ['get prices/tea', 'list prices/*', 'list prices/* --json'])
    expect((await run([...line.split(' '), '--url', url])).stdout).toContain(JSON.stringify(RAW))
})

test('names of tokens and roles are escaped in lists and messages', async () => {
  const file = `${await directory()}/tokens.json`
  const tokens = [{ name: RAW, token: 'the-token-of-a-reader', roles: [RAW] }]
  const roles = { [RAW]: [{ verbs: ['read'], paths: ['a/*'] }] }
  await writeFile(file, JSON.stringify({ roles, tokens }))
  for (const args of [['list'], ['remove', RAW]]) {
    const { code, stdout, stderr } = await run(['token', ...args, '--token-file', file])
    expect(code, stderr).toBe(0)
    expect(stdout + stderr).toContain(ESCAPED)
    expect(stdout + stderr).not.toMatch(/[^\P{Cc}\n]/u)
  }
})

test('data and logs are escaped on a terminal', async () => {
  const terminal = { isTTY: true, write: vi.fn(() => true) }
  const stdout = vi.spyOn(process, 'stdout', 'get').mockReturnValue(terminal as never)
  await printData(`${RAW}\rb\tc\r\nd`).finally(() => stdout.mockRestore())
  expect(terminal.write).toHaveBeenCalledWith(`${ESCAPED}\\rb\tc\r\nd\n`)
  expect(inWords(JSON.stringify({ time: 0, level: 30, by: RAW }))).toContain(`by=${ESCAPED}\n`)
})

test('a table aligns wide, combining and escaped characters', () => {
  const names = ['tea', '煎茶', '🍵', 'the\u0301', 'ดี', 'a\nb']
  expect(table(names.map((name) => [name, '1']))).toEqual([
    'tea   1',
    '煎茶  1',
    '🍵    1',
    'the\u0301   1',
    'ดี     1',
    'a\\nb  1',
  ])
})
