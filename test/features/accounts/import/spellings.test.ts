import { expect, test } from 'vitest'
import { type FileFlags, readUsers } from '../../../../src/cli/admin/account-import/users.ts'
import { account, failure } from '../commands.ts'
import { startApp } from '../scene.ts'
import { importUsers, OLD_HASH, saved, userNamed } from './scene.ts'

// One small file of users, as people save it. Each spelling gives its users, or a refusal that names the cause.

const TABLE = [
  ['id', 'email', 'name', 'password_hash', 'email_verified', 'disabled'],
  ['1', 'ada@example.com', 'Ada', OLD_HASH, 'true', 'false'],
  ['2', "o'bob@example.com", '', '', 'false', 'true'],
]
const ADA = { id: '1', email: 'ada@example.com', name: 'Ada', passwordHash: OLD_HASH }
const USERS = [
  { ...ADA, emailVerified: true, suspended: false, teams: [] },
  { id: '2', email: "o'bob@example.com", emailVerified: false, suspended: true, teams: [] },
]
const RECORDS = USERS.map(({ teams: _, ...record }) => record)

function read(text: string, flags: FileFlags = {}) {
  return readUsers(saved(text), flags).then(
    ({ users, refusals }) => [...users.map(({ user }) => user), ...refusals],
    ({ message }: Error) => message,
  )
}

const matching = (expected: unknown): unknown =>
  expected instanceof RegExp ? expect.stringMatching(expected) : expected

function table(delimiter = ',', spell = (cell: string, _row: number) => cell): string {
  return TABLE.map((row, at) => `${row.map((cell) => spell(cell, at)).join(delimiter)}\n`).join('')
}

const CSV = table()
const booleans = (yes: string, no: string) => CSV.replaceAll('true', yes).replaceAll('false', no)
const headed = (header: string) => CSV.replace(/.*/, header)
const withColumn = (name: string, value: string) =>
  CSV.replace(/^.+/gm, (line, at) => `${line},${at === 0 ? name : value}`)
const ALIGNED = table(',', (cell) => `"${cell}"`.padEnd(64))
const AUTH0 = table(',', (cell, row) =>
  row && !/^(true|false|)$/.test(cell) ? `"'${cell}"` : cell,
)
const NDJSON = RECORDS.map((record) => `${JSON.stringify(record)}\n`).join('')

test.each<[string, string, (RegExp | undefined)?, FileFlags?]>([
  ['nothing special', CSV],
  ['a byte order mark', `\ufeff${CSV}`],
  ['CRLF', CSV.replaceAll('\n', '\r\n')],
  ['empty lines', `\n${CSV}\n\n`],
  ['semicolons', table(';')],
  ['tabs', table('\t')],
  ['a sep= line', `sep=;\n${table(';')}`],
  ['spaces after commas', table(', ')],
  ['a delimiter at each line end', CSV.replaceAll('\n', ',\n')],
  ['quotes around each cell', table(',', (cell) => `"${cell}"`)],
  ['aligned columns', ALIGNED, /^line 1 .*closing quote.*--trim/],
  ['aligned columns and --trim', ALIGNED, undefined, { trim: true }],
  ['ditto marks', table('\t').replace(/(?<=com\t)\w*/g, '"'), /^line 2 .*--quote none/],
  ["Auth0's apostrophes", AUTH0],
  ['an apostrophe before one address', CSV.replace('ada@', "'ada@"), /^line 2 .*apostrophe/],
  ['an apostrophe before an id', CSV.replace('\n2', "\n'2"), /^line 3 .*apostrophe/],
  ['headings in capitals', headed('ID,EMAIL,NAME,PASSWORD_HASH,EMAIL_VERIFIED,DISABLED')],
  [
    'headings in camel case',
    headed('userId,email,displayName,passwordHash,emailVerified,isBanned'),
  ],
  ['headings in words', headed('User ID,E-Mail,Full Name,Password,Email Verified,Blocked')],
  ['no header', headed(''), /^line 2 (?!.*\$2b).*CSV needs a header/],
  ['an unknown heading', CSV.replace('email', 'mail'), /named 'email'.* has id, mail, name/],
  ['t and f', booleans('t', 'f')],
  ['1 and 0', booleans('1', '0')],
  ['TRUE and FALSE', booleans('TRUE', 'FALSE')],
  ['True and False', booleans('True', 'False')],
  ['Y and N', booleans('Y', 'N')],
  ['yes and nothing', booleans('yes', '')],
  ['booleans in German', booleans('WAHR', 'FALSCH'), /^line 2 .*'disabled' is neither/],
  ['NULL', table(',', (cell) => cell || 'NULL')],
  ['\\N', table('\t', (cell) => cell || '\\N')],
  ['id twice', withColumn('id', '9'), /two columns are named 'id'/],
  ['id in two spellings', withColumn('ID', '9'), /'id' and 'ID' differ.*--ignore/],
  ['another id', withColumn('user_id', '9'), /'id' and 'user_id' differ.*--ignore/],
  ['another id that is ignored', withColumn('uid', '9'), undefined, { ignore: ['uid'] }],
  ['an unknown status', withColumn('status', 'x'), /'status' may say.*--ignore 'status'/],
  ['a status in other words', withColumn('isArchived', '1'), /'isArchived' may say/],
  ['a status in one word', withColumn('accountstate', '1'), /'accountstate' may say/],
  ['a status that is ignored', withColumn('status', 'x'), undefined, { ignore: ['status'] }],
  ['a status that nobody has', withColumn('archived_at', 'NULL')],
  ['a column that is no status', withColumn('last_active_at', '2025-03-01')],
  ['a mistyped --ignore', CSV, /'--ignore' can't be stat/, { ignore: ['stat'] }],
  ['NDJSON', NDJSON],
  ['NDJSON with a byte order mark and CRLF', `\ufeff${NDJSON.replaceAll('\n', '\r\n')}`],
  ['a JSON array', JSON.stringify(RECORDS, null, 2)],
  ['indented records', RECORDS.map((record) => JSON.stringify(record, null, '\t')).join('\n')],
  ['an array under users', JSON.stringify({ users: RECORDS })],
  ['an array under another name', JSON.stringify({ data: RECORDS }), /The file has data;/],
  ['an object of users', JSON.stringify({ ...RECORDS })],
  ['ids as names', JSON.stringify({ 1: { email: ADA.email } }), /may be their ids/],
  ['id twice in JSON', NDJSON.replace('}', ',"id":"9"}'), /^line 1 .*two fields are named 'id'/],
  ['ObjectIds', NDJSON.replace(/"id":("\d")/g, '"_id":{"$oid":$1},"id":$1')],
])('a file with %s', async (_, text, refusal, flags) => {
  expect(await read(text, flags)).toEqual(matching(refusal ?? USERS))
})

async function readState(fields: object): Promise<string> {
  const result = await read(JSON.stringify({ email: ADA.email, ...fields }))
  if (typeof result === 'string') return result
  const [user] = result as { suspended: boolean }[]
  if (user === undefined) return 'deleted'
  return user.suspended ? 'suspended' : 'active'
}

const PAST = '2025-03-01T10:00:00.000Z'
const FUTURE = '2200-03-01T10:00:00.000Z'

test.each<[string, (iso: string) => unknown]>([
  ['ISO', (iso) => iso],
  ['ISO with an offset', (iso) => iso.replace('Z', '+05:30')],
  ['a date alone', (iso) => iso.slice(0, 10)],
  ["PostgreSQL's text", (iso) => iso.replace('T', ' ').replace('Z', '123+00')],
  ["MySQL's text", (iso) => iso.replace('T', ' ').slice(0, 19)],
  ["Rails' text", (iso) => iso.replace('T', ' ').replace('.000Z', ' UTC')],
  ["Rails' text with an offset", (iso) => iso.replace('T', ' ').replace('.000Z', ' -0800')],
  ['epoch seconds', (iso) => Date.parse(iso) / 1000],
  ['epoch milliseconds', (iso) => Date.parse(iso)],
  ['epoch milliseconds as text', (iso) => String(Date.parse(iso))],
  ["Mongo's $date", (iso) => ({ $date: iso })],
  ["Mongo's $date with a number", (iso) => ({ $date: Date.parse(iso) })],
  ["Mongo's canonical $date", (iso) => ({ $date: { $numberLong: String(Date.parse(iso)) } })],
])('a time in %s', async (_, spell) => {
  expect(await readState({ banned_until: spell(PAST) })).toBe('active')
  expect(await readState({ banned_until: spell(FUTURE) })).toBe('suspended')
  expect(await readState({ banned_at: spell(PAST) })).toBe('suspended')
  expect(await readState({ deleted_at: spell(PAST) })).toBe('deleted')
})

test.each<[object, string | RegExp]>([
  [{ is_active: 1 }, 'active'],
  [{ is_active: 0 }, 'suspended'],
  [{ enabled: 'f' }, 'suspended'],
  [{ is_active: null }, /'is_active' is neither true nor false/],
  [{ is_active: 0, enabled: 2 }, /'enabled' is neither true nor false/],
  [{ is_deleted: true }, 'deleted'],
  [{ deleted: false, discarded_at: PAST }, 'deleted'],
  [{ deleted_at: '01.03.2025 10:00' }, 'deleted'],
  [{ deleted_at: '2025-13-45' }, /'deleted_at' is neither/],
  [{ deleted_at: '0000-00-00 00:00:00' }, /'deleted_at' is neither/],
  [{ deleted_at: { $date: { $numberLong: '0' } } }, /'deleted_at' is neither/],
  [{ deleted_at: '9999-12-31 23:59:59' }, /'deleted_at' is neither/],
  [{ email_verified_at: '1900-01-01 00:00:00' }, /'email_verified_at' is neither/],
  [{ anonymized_at: PAST }, /'anonymized_at' may say/],
  [{ allowLogin: false }, /'allowLogin' may say/],
  [{ passwordResetExpires: PAST }, 'active'],
  [{ banned: true, banExpires: null }, 'suspended'],
  [{ banned: true, banExpires: FUTURE }, 'suspended'],
  [{ banned: true, banExpires: PAST }, 'active'],
  [{ banned: false, banExpires: FUTURE }, 'active'],
  [{ banExpires: FUTURE }, 'suspended'],
  [{ banned: true, banned_until: 0 }, 'suspended'],
  [{ banned_at: PAST, banned_until: PAST }, 'active'],
  [{ disabled: true, banned_until: PAST }, 'suspended'],
  [{ banned_until: 'infinity' }, 'suspended'],
  [{ banned_until: '0001-01-01T00:00:00Z' }, 'active'],
  [{ banned_until: '03/01/2025' }, /'banned_until' is no time/],
  [{ banned_until: '2025-02-30' }, /'banned_until' is no time/],
  [{ banned_until: 'soon 1' }, /'banned_until' is no time/],
  [{ banned_until: 253_402_300_799 }, /'banned_until' is no time/],
])('the status %j gives %s', async (fields, state) => {
  expect(await readState(fields)).toEqual(matching(state))
})

test.for([{ status: 'left' }, { banned_until: 'soon' }, { user_id: 'other' }])(
  'nobody is stored from a file in which one user has %j',
  async (fields) => {
    const app = await startApp()
    const result = await importUsers(app, [userNamed('ada'), userNamed('bob', fields)])
    expect(result).toMatchObject(failure(`'${Object.keys(fields)[0]}'`))
    expect((await account(app, 'list')).stderr).toContain('0 accounts')
  },
)

test('--ignore takes a doubtful field out, and the command lists it', async () => {
  const users = [userNamed('ada', { state: 'CA', status: 'new', plan: 'free' })]
  const { code, stderr } = await importUsers(await startApp(), users, '--ignore', 'state,status')
  expect(code).toBe(0)
  expect(stderr).toContain('ignored fields: state, status, plan\n')
})
