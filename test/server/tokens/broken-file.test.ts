import { hash } from 'node:crypto'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { expect, onTestFinished, test, vi } from 'vitest'
import { resolveOptions } from '../../../src/assembly/options.ts'
import { Authentication } from '../../../src/server/tokens/authentication.ts'
import { keepStillListed } from '../../../src/server/tokens/broken-file.ts'
import type { TokenFile } from '../../../src/server/tokens/schema.ts'
import {
  account,
  admitted,
  officeWith,
  statusWith,
  tokenFileWith,
  tokenOf,
} from '../../features/users/fleet.ts'
import { ManualEnv } from '../../state/manual-env.ts'
import { Client } from '../client.ts'

const rights = [{ verbs: ['read' as const], paths: ['sales/*'] }]
const ada = await account('ada')
const eve = await account('eve')
const plain = { name: 'plain', token: 'a/b+c-0123456789abcdef==', rights }
const hashed = { name: 'hashed', sha256: hash('sha256', tokenOf('hashed')), rights }
const VALID: TokenFile = { tokens: [plain, hashed], people: [ada, eve], anonymous: rights }

const lines = (...records: object[]) => records.map((one) => `${JSON.stringify(one)},\n`).join('')

test.each([
  ['only a stray comma', `${JSON.stringify(VALID)},`, 'plain hashed ada eve anonymous'],
  ['deleted lines', lines(hashed, eve), 'hashed eve'],
  [
    'lines in comments',
    `// ${lines(plain)}# ${lines(ada)}/* ${lines(hashed)} */${lines(eve)}`,
    'eve',
  ],
  ['globs that look like a comment', lines({ paths: ['a/*'] }, plain, { paths: ['*/b'] }), 'plain'],
  ['a longer token', lines({ token: `x${plain.token}` }, { sha256: `${hashed.sha256}0` }), ''],
  ['a new password', lines({ ...ada, password: eve.password.replace(/.$/, '!') }), ''],
  ['a token turned into its hash', lines({ sha256: hash('sha256', plain.token) }), 'plain'],
  ['escapes', lines(plain, ada).replaceAll('/', '\\/').replaceAll('+', '\\u002B'), 'plain ada'],
  ['a missing quote', lines(plain, ada).replace('"plain"', '"plain'), 'plain ada'],
  ['UTF-16', Buffer.from(`\ufeff${lines({ name: '一' }, plain, eve)}`, 'utf16le'), 'plain eve'],
  ['a code page', Buffer.from(lines({ name: 'Zoë' }, hashed), 'latin1'), 'hashed'],
  ['zeros at its end', `${lines(plain)}\0\0\0\0`, 'plain hashed ada eve anonymous'],
  ['no text', ' \n', 'plain hashed ada eve anonymous'],
  ['zeros after a crash', '\0\0\0', 'plain hashed ada eve anonymous'],
])('a broken file with %s keeps those whom it lists', (_, text, kept) => {
  const {
    tokens = [],
    people = [],
    anonymous,
  } = keepStillListed(VALID, typeof text === 'string' ? Buffer.from(text) : text) ?? VALID
  const names = [...tokens, ...people].map(({ name }) => name)
  expect([...names, ...(anonymous ? ['anonymous'] : [])].join(' ')).toBe(kept)
})

const token = (name: string) => ({ name, token: tokenOf(name), rights })

test('a token and a user whose lines are gone lose their access despite a typo, and return with the repair', async () => {
  const { office, path } = await officeWith({
    tokens: [token('till'), token('agency')],
    people: [ada, eve],
  })
  const whole = readFileSync(path, 'utf8')
  const socket = await Client.open(office.url, 'sales/*', {
    authorization: `Bearer ${tokenOf('agency')}`,
  })
  writeFileSync(
    path,
    whole.replace(JSON.stringify(token('agency')), '').replace(JSON.stringify(eve), ''),
  )
  expect(await socket.closed).toBe(1008)
  expect(await statusWith(office, tokenOf('agency'))).toBe(401)
  expect(await statusWith(office, tokenOf('till'))).toBe(200)
  expect(await admitted(office, ['ada', 'eve'])).toEqual(['ada'])
  expect(office.status().fleet[0]!.findings).toMatchObject([
    { kind: 'access-files', urgency: 'now' },
  ])

  writeFileSync(path, whole)
  await expect.poll(() => office.status().accessErrors).toEqual([])
  expect(await admitted(office, ['ada', 'eve'])).toEqual(['ada', 'eve'])
  expect(await statusWith(office, tokenOf('agency'))).toBe(200)
})

test('a token that is removed by an editor that saves UTF-16 loses its access', async () => {
  const { office, path } = await officeWith({ tokens: [token('till'), token('agency')] })
  writeFileSync(path, `\ufeff${JSON.stringify({ tokens: [token('till')] })}`, 'utf16le')
  await expect.poll(() => statusWith(office, tokenOf('agency'))).toBe(401)
  expect(await statusWith(office, tokenOf('till'))).toBe(200)
  expect(JSON.stringify(office.status().accessErrors)).toContain('save it as UTF-8')
})

test('a file counts as broken at its second equal read, and never while it is missing', async () => {
  const env = new ManualEnv()
  const { path } = await tokenFileWith({ tokens: [token('till')] })
  const authentication = await new Authentication(resolveOptions({ tokenFile: path }), env).start()
  onTestFinished(() => authentication.close())
  const timers = vi.spyOn(env, 'setTimer')
  async function isAdmittedAfterPoll(): Promise<boolean> {
    timers.mockClear()
    env.advance(1000)
    await expect.poll(() => timers).toHaveBeenCalled()
    expect(authentication.fault).toBeDefined()
    return authentication.file!.principalOf(tokenOf('till')) !== undefined
  }
  for (const start of ['{', '{"roles":']) {
    writeFileSync(path, start)
    expect(await isAdmittedAfterPoll()).toBe(true)
  }
  rmSync(path)
  expect([await isAdmittedAfterPoll(), await isAdmittedAfterPoll()]).toEqual([true, true])
  writeFileSync(path, '{')
  expect([await isAdmittedAfterPoll(), await isAdmittedAfterPoll()]).toEqual([true, false])
  writeFileSync(path, '')
  expect([await isAdmittedAfterPoll(), await isAdmittedAfterPoll()]).toEqual([false, false])
})
