import { chmod, readFile, realpath, stat, writeFile } from 'node:fs/promises'
import { decodeJwt } from 'jose'
import { expect, test } from 'vitest'
import { editAccounts } from '../../../src/features/users/server/accounts/files.ts'
import { idOf } from '../../../src/server/tokens/schema.ts'
import { run } from '../../cli/in-process.ts'
import {
  admitted,
  bearer,
  linkToken,
  officeWith,
  passwordOf,
  account,
  shopOf,
  signedIn,
  statusWith,
  tokenFileWith,
  trySignIn,
} from './fleet.ts'

const sam = await account('sam')
const hire = (path: string, fields = {}) =>
  editAccounts(path, (accounts) => idOf(accounts.add({ ...sam, ...fields })))
const skerry = (path: string, words: string) => run([...words.split(' '), '--token-file', path])

test("a new user with a former one's name has another id in tokens, permissions and history", async () => {
  const { office, path } = await officeWith({ people: [sam] }, { history: { '**': 2 } })
  const former = await signedIn(office, 'sam')
  await skerry(path, 'person remove sam')
  await hire(path)
  await expect.poll(() => statusWith(office, former)).toBe(401)
  await expect.poll(() => office.status().people?.count).toBe(1)
  const token = await signedIn(office, 'sam')
  expect([decodeJwt(token).sub, await statusWith(office, token, 'notes/sam')]).toEqual([
    'sam-2',
    403,
  ])
  const headers = bearer(token)
  await fetch(`${office.url}/notes/sam-2`, { method: 'POST', body: '1', headers })
  const history = await fetch(`${office.url}/_skerry/history/notes/sam-2`, { headers })
  expect(await history.text()).toContain('"by":"sam-2"')
})

test('a rename keeps the id and the session, and the old name gets a new id', async () => {
  const { office, path } = await officeWith({ people: [sam] })
  const token = await signedIn(office, 'sam')
  await skerry(path, 'person change sam --name sammy')
  await skerry(path, 'person change sammy --name samuel')
  expect(await hire(path)).toBe('sam-2')
  await expect.poll(() => office.status().people?.count).toBe(2)
  const answer = await trySignIn(office, 'samuel', passwordOf('sam'))
  expect(decodeJwt(((await answer.json()) as { token: string }).token).sub).toBe('sam')
  expect(await statusWith(office, token)).toBe(200)
  expect((await skerry(path, 'person list')).stdout).toMatch(/ID\nsamuel .* sam\nsam .* sam-2\n/)
})

test('an id stays retired after a removal by hand, and is given back only on request', async () => {
  const { path, change } = await tokenFileWith({ tokens: [linkToken('sam-2')] })
  expect(await hire(path)).toBe('sam')
  await change({ people: [] })
  expect(await hire(path, { name: 'SAM' })).toBe('SAM-3')
  expect(await hire(path, { name: 'samuel', id: 'sam' })).toBe('sam')
  await expect(hire(path, { name: 'eve', id: 'sam' })).rejects.toThrow(
    "another user has the id 'sam'",
  )
  await expect(hire(path, { name: 'eve', id: '*' })).rejects.toThrow('an id must not contain')
})

test('the first edit of a file with users but no state says how to retire former names', async () => {
  const { path } = await tokenFileWith({ people: [sam, await account('ada')] })
  expect((await skerry(path, 'person remove sam')).stderr).toContain(
    `"usedIds" in ${await realpath(path)}.state`,
  )
  await writeFile(`${path}.state`, JSON.stringify({ usedIds: ['sam', 'ada', 'zoe'] }))
  expect((await skerry(path, 'person remove ada')).stderr).not.toContain('usedIds')
  expect(await hire(path, { name: 'zoe' })).toBe('zoe-2')
})

test('the state file has the mode of the token file, and is not overwritten when damaged', async () => {
  const { path } = await tokenFileWith({ people: [sam] })
  await chmod(path, 0o640)
  await skerry(path, 'person remove sam')
  expect((await stat(`${path}.state`)).mode & 0o777).toBe(0o640)
  await writeFile(`${path}.state`, '{"usedIds":[')
  await expect(hire(path)).rejects.toThrow(/tokens\.json\.state.*not JSON/)
  expect(await readFile(`${path}.state`, 'utf8')).toBe('{"usedIds":[')
})

test("a follower's own user hides the leader's user with the same id", async () => {
  const { office } = await officeWith({
    people: [
      { ...(await account('samuel', '**')), id: 'sam' },
      { ...(await account('ada', '**')), id: 'ada-2' },
    ],
    tokens: [linkToken('depot', 'north/depot')],
  })
  const own = await tokenFileWith({ people: [sam] })
  const { shop } = await shopOf(office, 'depot', { tokenFile: own.path })
  expect(await admitted(shop, ['sam', 'samuel', 'ada'])).toEqual(['sam', 'ada'])
  expect([shop.status().people?.count, decodeJwt(await signedIn(shop, 'ada')).sub]).toEqual([
    2,
    'ada-2',
  ])
})

test("a token for a user with a former one's name must be named by the user's id", async () => {
  const { path } = await tokenFileWith({ people: [{ ...sam, id: 'sam-2' }] })
  const { stdout, stderr } = await skerry(path, 'token add sam --role cashier')
  expect([stdout, stderr]).toEqual(['', expect.stringContaining("has the id 'sam-2'")])
  expect(await skerry(path, 'token add sam-2 --role cashier')).toMatchObject({ code: 0 })
})
