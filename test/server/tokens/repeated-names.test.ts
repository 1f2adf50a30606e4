import { readFile, writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { resolveSettings } from '../../../src/cli/settings.ts'
import { editAccounts } from '../../../src/features/users/server/accounts/files.ts'
import { repeatedNames } from '../../../src/server/access/repeated-names.ts'
import { silent } from '../../../src/server/log.ts'
import { directory } from '../directory.ts'
import { runningNode } from '../running.ts'

test.each([
  ['{"a":"a","b":[{"a":1},{"a":"\\"a\\":}"}],"c":["a","a"]}', 0],
  ['{"a":{"b":"{"},"\\u0061" :2}', 1],
  ['{"a":true,"b":"x","a": true,"b":"x"}', 0],
  ['{"a":["x"],"a":[ "x" ],"b":{"c":"\\""},"b":{"c":"\\""}}', 0],
  ['{"a":{"b":1,"c":2},"a":{"b":1}}', 1],
  ['{"a":[1],"a":[2],"b":1.5,"b":1.6}', 2],
])('%s repeats %i names', (json, count) => {
  expect(repeatedNames(json, 'it')).toHaveLength(count)
})

test('the log, the status and an edit name the line of a repeated name', async () => {
  const [tokenFile, warnings] = [`${await directory()}/tokens.json`, [] as string[]]
  await writeFile(
    tokenFile,
    '{"roles":{"a":[]},\n"claims":[{"role":"a","when":{"g":"x",\n"g":"y"}}]}',
  )
  const logger = { ...silent, warn: (_: object, text: string) => void warnings.push(text) }
  const node = await runningNode({ tokenFile, logger })
  const expected = "line 3 of the token file repeats the name 'g'"
  const status = () => JSON.stringify(node.status().fleet[0]!.findings ?? [])
  expect(warnings.splice(0).join()).toContain(expected)
  expect(status()).toContain(expected)
  await editAccounts(
    tokenFile,
    () => undefined,
    (text) => warnings.push(text),
  )
  const moved = expected.replace('line 3', 'line 9')
  expect(warnings.join()).toContain(moved)
  await expect.poll(status).toContain(moved)
  await writeFile(tokenFile, '{"tokens":[]}')
  await expect.poll(status).not.toContain('repeats')
})

test('an edit keeps a repeated name, except in an object that it changes', async () => {
  const [path, warnings] = [`${await directory()}/tokens.json`, [] as string[]]
  const rules = '[{"role":"a","when":{"g":"y"}},{"role":"a","when":{"g":"$&","g":"y"}}]'
  await writeFile(path, `{"roles":{"a":[{"verbs":["read"]}],"a":[]},"claims":${rules}}`)
  await editAccounts(
    path,
    ({ file }) => Object.assign(file.roles!, { b: [] }),
    (text) => warnings.push(text),
  )
  const text = await readFile(path, 'utf8')
  expect(JSON.parse(text)).toEqual({
    roles: { a: [], b: [] },
    claims: JSON.parse(rules) as unknown,
  })
  expect(text).toContain('{"g":"$&","g":"y"}')
  expect(repeatedNames(text, 'it')).toHaveLength(1)
  expect(warnings[0]).toMatch(/'a'.*may have removed/)
})

test('a config file is checked too', async () => {
  const [config, warnings] = [`${await directory()}/skerry.json`, [] as string[]]
  await writeFile(config, '{"port":1,\n"port":2}')
  expect(resolveSettings({ config }, {}, (text) => warnings.push(text)).port).toBe(2)
  expect(warnings.join()).toContain("line 2 of the config file repeats the name 'port'")
})
