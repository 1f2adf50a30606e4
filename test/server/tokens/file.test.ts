import { expect, test } from 'vitest'
import { hashPassword } from '../../../src/index.ts'
import { parseTokenFile } from '../../../src/server/tokens/token-file.ts'
import { CHEAP, account, ROLES as roles } from '../../features/users/fleet.ts'

const ada = await account('ada')
const pin = { ...ada, password: await hashPassword('4711', CHEAP) }
const till = { name: 'till', token: 'secret-0123456789', rights: [] }
const withToken = (change: object) => ({ roles, tokens: [{ ...till, ...change }] })
const withUser = (change: object) => ({ roles, people: [{ ...ada, ...change }] })

test.each<[unknown, string]>([
  ['{\n"tokens": [\n{"token": "secret-0123456789",}]}', 'it is not JSON: see line 3'],
  ['{\n"tokens": [\n{"token": "secret-0123456789"},\n]}', 'line 3, which has an extra comma'],
  ['{\n"tokens": [\n{"token": secret}]}', 'see line 3: '],
  [[], 'it must be an object in { }'],
  [{}, "it lacks 'tokens' or 'people'"],
  [{ tokens: [], 'secret-0123456789': 1 }, 'it has an unknown field'],
  [
    withToken({ token: 'secret with spaces' }),
    "/tokens/0/token (of 'till') may have only letters, digits",
  ],
  [withToken({ token: 'secret' }), 'needs at least 16 characters'],
  [withToken({ token: undefined, sha256: 'secret' }), 'must be 64 hex digits'],
  [
    withToken({ token: undefined }),
    "the token 'till' (/tokens/0): give it either 'token' or 'sha256'",
  ],
  [withToken({ rights: undefined }), "give it 'rights' or 'roles'"],
  [withToken({ expires: '31.1.2027' }), 'must be a date such as 2027-01-31'],
  [withToken({ expire: '2027-01-31' }), "has an unknown field 'expire'"],
  [withToken({ place: 'north/*' }), "'place' must be like north/depot"],
  [
    withToken({ rights: [{ verbs: ['wirte'] }] }),
    'must be one of read, write, delete, history, monitor, admin',
  ],
  [
    { roles: { driver: [{ verbs: [], paths: ['a//b'] }] } },
    "the role 'driver': 'a//b' is not a valid path",
  ],
  [withUser({ password: 'secret' }), 'must be a hash, not the password'],
  [withUser({ password: ada.password.replace('ln=2', 'ln=30') }), 'must be a hash'],
  [withUser({ at: 'north/*' }), "/people/0/at (of 'ada') must be a list in [ ]"],
  [withUser({ at: [] }), 'is empty'],
  [
    withUser({ roles: ['constructor'] }),
    "there is no role 'constructor'; use one of cashier, reader, operator",
  ],
  [withUser({ name: 'a/b' }), 'a name must not contain'],
  [{ people: [ada] }, 'add "roles": { "cashier": [{'],
  [{ roles, people: [ada, { ...ada, name: 'ADA' }] }, 'a user with that name already exists'],
  [withUser({ ...pin, at: ['north/*'] }), 'a PIN is for one place only'],
  [withUser({ ...pin, at: ['north/a', 'north/b'] }), 'a PIN is for one place only'],
  [withUser({ ...pin, roles: ['operator'] }), "a PIN is too weak for the permission 'admin'"],
])('mistake %# in a token file is reported in plain words, without a secret', (file, said) => {
  const parse = () => parseTokenFile(typeof file === 'string' ? file : JSON.stringify(file))
  expect(parse).toThrow(said)
  expect(parse).not.toThrow(/secret|\^|pattern/)
})

test('a PIN is allowed at one place', () => {
  const file = withUser({ ...pin, at: ['north/depot'] })
  expect(parseTokenFile(JSON.stringify(file))).toEqual(file)
})

test.each([
  ['1234567890', true],
  ['short', true],
  ['long enough', false],
])('the password %s is a PIN: %s', async (password, isPin) => {
  expect((await hashPassword(password, CHEAP)).includes('pin=1')).toBe(isPin)
})

test.each(['', '123', 'two\nlines', 'x'.repeat(257)])(
  'the password %j is refused',
  async (password) => {
    await expect(hashPassword(password, CHEAP)).rejects.toMatchObject({
      code: 'SKERRY_PASSWORD_INVALID',
    })
  },
)
