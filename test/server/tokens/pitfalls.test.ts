import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { resolveOptions } from '../../../src/assembly/options.ts'
import { createServer } from '../../../src/index.ts'
import { Authentication } from '../../../src/server/tokens/authentication.ts'
import { scratchDir } from '../../cli/command.ts'
import { ManualEnv } from '../../state/manual-env.ts'

const TOKEN = 't'.repeat(32)
const read = (path: string) => ({ verbs: ['read'], paths: [path] })
const readAll = read('visits/*')
const readOwn = { ...readAll, where: { carer: '{sub}' } }
const tokenWith = (...rights: object[]) => ({ tokens: [{ name: 'ada', token: TOKEN, rights }] })

function writeTokenFile(file: object, path = join(scratchDir(), 'tokens.json')): string {
  writeFileSync(path, JSON.stringify(file), { mode: 0o600 })
  return path
}

async function start(file: object): Promise<void> {
  await (await createServer({ memory: true, tokenFile: writeTokenFile(file) })).close()
}

test.each<[string, object]>([
  ["'a' does not limit 'read' on 'visits/*'", { roles: { a: [readOwn, { verbs: ['read'] }] } }],
  ["the token 'ada' does not limit", tokenWith(readOwn, readAll)],
  ["'b' does not limit", { roles: { b: [readOwn] }, anonymous: [readAll] }],
  ["remove 'read'", tokenWith({ ...readOwn, verbs: ['read', 'write'] }, readAll)],
  ["remove 'write'", tokenWith({ verbs: ['write'], fields: ['note'] }, { verbs: ['write'] })],
  ["on 'teams/{team}/**'", { roles: { a: [read('teams/{team}/**'), read('teams/**')] } }],
  ["'c' does not limit", { roles: { c: [{ ...readAll, where: { team: '{team}' } }, readAll] } }],
])('a cancelled limit refuses the start: %s', async (why, file) => {
  await expect(start(file)).rejects.toThrow(why)
})

test.each<[string, object]>([
  ['a wider second role', { roles: { carer: [readOwn], manager: [readAll] } }],
  ['a wider permission of another verb', tokenWith({ ...readOwn, verbs: ['write'] }, readAll)],
  ['a plain permission on one entry', tokenWith(readOwn, read('visits/demo'))],
  ['reads beside fields', tokenWith({ verbs: ['read', 'write'], fields: ['note'] }, readAll)],
  ['a part of all teams', { roles: { a: [read('teams/{team}/**'), read('teams/*/name')] } }],
])('a node starts with %s', async (_, file) => {
  await expect(start(file)).resolves.toBeUndefined()
})

test('a running node keeps the limit that a changed file cancels, and reports the file', async () => {
  const tokenFile = writeTokenFile(tokenWith(readOwn))
  const tokens = await new Authentication(resolveOptions({ tokenFile }), new ManualEnv()).start()
  onTestFinished(() => tokens.close())
  writeTokenFile(tokenWith(readOwn, readAll), tokenFile)
  await tokens.refresh()
  const ada = await tokens.principalOf({ headers: { authorization: `Bearer ${TOKEN}` } })
  expect(tokens.fault).toContain("does not limit 'read'")
  expect(ada.may('read', 'visits/1')).toBe(false)
})
