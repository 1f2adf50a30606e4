import { readFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import type { TokenFile } from '../../../src/server/tokens/schema.ts'
import { run } from '../../cli/in-process.ts'
import { linkToken, account, tokenFileWith } from './fleet.ts'

const users = [
  await account('ada', 'north/*'),
  await account('sam', 'south/*'),
  await account('boss'),
]

async function opened() {
  const { path } = await tokenFileWith({
    people: users,
    tokens: [linkToken('depot', 'north/depot')],
  })
  const skerry = (words: string) => run([...words.split(' '), '--token-file', path])
  return { skerry, content: async () => JSON.parse(await readFile(path, 'utf8')) as TokenFile }
}

test('person list shows roles and places without hashes, and with --at whose hashes a place has', async () => {
  const { skerry } = await opened()
  expect((await skerry('person list')).stdout).toBe(
    [
      'NAME  ROLES    AT       HAS',
      'ada   cashier  north/*  password',
      'sam   cashier  south/*  password',
      'boss  cashier  here     password\n',
    ].join('\n'),
  )
  expect((await skerry('person list --at north')).stdout).toMatch(/HAS\nada .*\n$/)
})

test('person change and remove touch only that user', async () => {
  const { skerry, content } = await opened()
  await skerry('person change Ada --role reader')
  await skerry('person remove sam')
  expect((await content()).people).toEqual([{ ...users[0], roles: ['reader'] }, users[2]])
})

test('token add accepts roles and places, and token list shows them without the token', async () => {
  const { skerry } = await opened()
  await skerry('token add shop-7 --role reader --node shop-7 --place north/7 --at north')
  const { stdout } = await skerry('token list')
  expect(stdout).toMatch(/^shop-7 +north +north\/7 +never +role reader; admin link$/m)
  expect(stdout).not.toContain('0123456789')
})

test('token remove lists the users whose hashes that place has', async () => {
  const { skerry, content } = await opened()
  expect((await skerry('token remove depot')).stderr).toContain('give new passwords to: ada\n')
  expect((await content()).tokens).toEqual([])
})

test.each([
  ['person change ada --at north', true],
  ['token add till --read a --at north', true],
  ['person change ada --at north/* --at **', false],
])('%s warns of a place that no node has: %s', async (words, warns) => {
  const { stderr } = await (await opened()).skerry(words)
  expect(stderr.includes('matches north. Its places are north/depot.')).toBe(warns)
})

test.each([
  ['token add till --read a --expires 2020-01-31', 'is in the past'],
  ['token add till --read a --expires tomorrow', 'must be a date such as 2027-01-31'],
  ['token add till --role pilot', "there is no role 'pilot'"],
  ['token remove nobody', "it has no token of 'nobody'"],
  ['person remove nobody', "it has no user 'nobody'"],
  ['person invite nobody', "it has no user 'nobody'"],
  ['person invite ada --role cashier', 'already exists'],
  ['person invite ada --at south/*', 'add --role'],
  ['person invite ada --office ftp://a', 'https://office.example'],
  ['person accept latest', "use the number from 'skerry status'"],
  ['person change ada --name SAM', 'already exists'],
  ['person change ada', 'give --role or --at'],
  ['person change ada --at north//a', 'north//a'],
  ['person add eve --role cashier', '--password-stdin'],
])('%s is refused, and leaves the file', async (words, said) => {
  const { skerry, content } = await opened()
  const before = await content()
  const { code, stdout, stderr } = await skerry(words)
  expect([code === 0, stdout, stderr]).toEqual([false, '', expect.stringContaining(said)])
  expect(await content()).toEqual(before)
})
