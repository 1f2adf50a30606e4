import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { createServer } from '../../../src/index.ts'
import { parseSecretJson } from '../../../src/server/access/secret-json.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { runningNode } from '../running.ts'

const REPEATING = '{"roles":{"a":[]},\n"claims":[{"role":"a","when":{"g":"x",\n"g":"y"}}]}'
const CAUSE = "line 3 repeats the name 'g'"

function fileWith(text: string): string {
  const file = join(scratchDir(), 'settings.json')
  writeFileSync(file, text)
  return file
}

test.each([
  '{"a":"a","b":[{"a":1},{"a":"\\"a\\":}"}],"c":["a","a"]}',
  '{"a":true,"b":"x","a": true,"b":"x"}',
  '{"a":["x"],"a":[ "x" ],"b":{"c":"\\""},"b":{"c":"\\""}}',
])('%s loses no value', (json) => {
  expect(parseSecretJson(json)).toEqual(JSON.parse(json))
})

test.each(['{"a":{"b":"{"},"\\u0061" :2}', '{"a":{"b":1,"c":2},"a":{"b":1}}', '{"a":1.5,"a":1.6}'])(
  '%s is refused',
  (json) => expect(() => parseSecretJson(json)).toThrow("repeats the name 'a'"),
)

test('a token file with a repeated name keeps a node from starting, and a command from editing it', async () => {
  const tokenFile = fileWith(REPEATING)
  const data = join(scratchDir(), 'data')
  await expect(createServer({ data, tokenFile })).rejects.toThrow(CAUSE)
  expect(existsSync(data)).toBe(false)
  const edit = await run(['token', 'add', 'b', '--read', 'a', '--token-file', tokenFile])
  expect([edit.code, edit.stderr]).toEqual([1, expect.stringContaining(CAUSE)])
  expect(readFileSync(tokenFile, 'utf8')).toBe(REPEATING)
})

test('a running node treats such a file as broken', async () => {
  const tokenFile = fileWith('{"tokens":[]}')
  const node = await runningNode({ tokenFile })
  writeFileSync(tokenFile, REPEATING)
  await expect.poll(() => node.status().accessErrors).toEqual([expect.stringContaining(CAUSE)])
})

test('a config file is refused too', async () => {
  const { code, stderr } = await run(['serve', '--config', fileWith('{"port":1,\n"port":2}')])
  expect([code, stderr]).toEqual([2, expect.stringContaining("line 2 repeats the name 'port'")])
})
