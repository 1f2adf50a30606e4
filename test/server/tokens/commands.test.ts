import { chmodSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { Tokens } from '../../../src/server/tokens/tokens.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'

const add = (file: string, words: string) =>
  run(['token', 'add', '--token-file', file, ...words.split(' ')])

test('token add makes a private file, and adds to one without changing its tokens or its mode', async () => {
  const file = `${scratchDir()}/tokens.json`
  const till = (
    await add(file, 'till --read prices/* --read stock/* --write sales/*')
  ).stdout.trim()
  expect(statSync(file).mode & 0o777).toBe(0o600)
  chmodSync(file, 0o640)
  const shop = (await add(file, 'shop --node shop-1')).stdout.trim()
  expect(statSync(file).mode & 0o777).toBe(0o640)
  const text = readFileSync(file, 'utf8')
  expect(text).not.toContain(till)
  const tokens = new Tokens(text)
  expect(tokens.principalOf(till)?.paths?.('read')).toEqual(['prices/*', 'stock/*'])
  expect(tokens.principalOf(till)?.paths?.('write')).toEqual(['sales/*'])
  expect(tokens.principalOf(shop)?.paths?.('admin')).toEqual(['link'])
  expect(tokens.principalOf(shop)?.nodes).toEqual(['shop-1'])
})

test.each([
  ['ada', '{"tokens":[]}', /the token has no permission/],
  ['ada --read a//b', '{"tokens":[]}', /a\/\/b/],
  ['ada --admin', '{"tokens":[', /not JSON/],
])('token add %s on %s is refused, and leaves the file', async (words, text, message) => {
  const dir = scratchDir()
  writeFileSync(`${dir}/tokens.json`, text)
  const { stdout, stderr } = await add(`${dir}/tokens.json`, words)
  expect(stderr).toMatch(message)
  expect([stdout, readdirSync(dir)]).toEqual(['', ['tokens.json']])
  expect(readFileSync(`${dir}/tokens.json`, 'utf8')).toBe(text)
})
