import { expect, onTestFinished, test, vi } from 'vitest'
import { parseAddress, warningOf } from '../../../src/features/postgres/address.ts'
import { warnOfAddress } from '../../../src/features/postgres/server/warnings.ts'

function parsed(url: string, variables: Record<string, string> = {}) {
  onTestFinished(() => void vi.unstubAllEnvs())
  for (const name of Object.keys(process.env)) if (name.startsWith('PG')) vi.stubEnv(name, '')
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value)
  return parseAddress(url, 'postgres')
}

test.each([
  ['postgres://', {}, 'localhost:5432'],
  ['postgresql://a:1,b,[::1]:3/db', {}, 'a:1 b:5432 ::1:3'],
  ['postgres:///db?host=a,b&port=7', {}, 'a:7 b:7'],
  ['postgres://%2Frun%2Fpostgresql/db', {}, '/run/postgresql:5432'],
  ['postgres://me@/db', { PGHOST: 'a,b', PGPORT: '1,2' }, 'a:1 b:2'],
  ['postgres://a/db', { PGHOST: 'b', PGPORT: '2' }, 'a:2'],
])('%s with %o names the hosts %s', (url, variables, hosts) => {
  const found = parsed(url, variables).hosts.map(({ host, port }) => `${host}:${port}`)
  expect(found.join(' ')).toBe(hosts)
})

test('user, password and database are decoded, and a plus stays a plus', () => {
  expect(parsed('postgres://m%40e:a:b@c,+%2F@h/d%20b?options=-c%20x=1+1')).toMatchObject({
    ...{ user: 'm@e', password: 'a:b@c,+/', dbname: 'd b', options: '-c x=1+1' },
  })
})

test.each([
  ['me:a?b@h/db', { user: 'me', password: 'a?b', dbname: 'db' }],
  ['me:12?x=y&z@h:7?sslmode=require', { password: '12?x=y&z', port: '7', sslmode: 'require' }],
  ['me:?@h?application_name=a@b', { password: '?', host: 'h', application_name: 'a@b' }],
  ['h:7?user=me@corp', { host: 'h', port: '7', user: 'me@corp' }],
  ['h/db?password=a@b?c', { host: 'h', password: 'a@b?c' }],
])('postgres://%s means %o', (rest, meaning) => {
  expect(parsed(`postgres://${rest}`)).toMatchObject(meaning)
})

test('a parameter that the driver has no setting for is accepted with a warning', () => {
  const warning = (query: string) => warningOf(parsed(`postgres://h/db?${query}`))
  expect(warning('keepalives_interval=10&keepalives_count=3&tcp_user_timeout=9000')).toContain(
    "can't apply keepalives_interval, keepalives_count, tcp_user_timeout;",
  )
  expect(warning('keepalives_idle=30&keepalives_interval=0&sslcompression=0')).toBeUndefined()
})

test.each([
  ['', {}, 'prefer'],
  ['ssl=true', {}, 'require'],
  ['requiressl=1', {}, 'require'],
  ['', { PGREQUIRESSL: '1' }, 'require'],
  ['ssl=true', { PGSSLMODE: 'disable' }, 'require'],
  ['ssl=true&sslmode=verify-full', {}, 'verify-full'],
  ['sslrootcert=system', {}, 'verify-full'],
])("'%s' with %o means sslmode=%s", (query, variables, mode) => {
  expect(parsed(`postgres://h/db?${query}`, variables).sslmode).toBe(mode)
})

test.each([
  ['h/db?sslMode=require', {}, "no parameter 'sslMode'"],
  ['h/db?ssl=1', {}, "no parameter 'ssl'"],
  ['h/db?sslmode', {}, 'give postgres://'],
  ['h/db?sslmode=', {}, 'sslmode (or PGSSLMODE) is one of'],
  ['h/db?sslmode=verify-ca', {}, 'needs sslrootcert'],
  ['h/db?sslrootcert=system&sslmode=require', {}, 'needs sslmode=verify-full'],
  ['h/db?sslnegotiation=direct', {}, 'needs sslmode=require'],
  ['h/db?target_session_attrs=standby', {}, 'any, primary, read-write'],
  ['h/db', { PGGSSENCMODE: 'require' }, 'PGGSSENCMODE'],
  ['h/db', { PGSERVICE: 'office' }, "can't honour service"],
  ['a,b,c/db?port=1,2', {}, 'one for each host'],
  ['h:70000/db', {}, 'give postgres://'],
  ['me:1?hush=1@h/db?sslMode=require', {}, "no parameter 'sslMode'"],
  ['h/db?keepalives_interval=soon', {}, 'has a bad value'],
  ['me:hush/hush@h/db', {}, 'give postgres://'],
])('postgres://%s with %o is refused: %s', (rest, variables, why) => {
  const parse = () => parsed(`postgres://${rest}`, variables)
  expect(parse).toThrow(why)
  expect(parse).not.toThrow('hush')
})

test.each([
  ['h/db', 1],
  ['localhost,h/db?sslmode=allow', 1],
  ['h/db?ssl=true', 1],
  ['h/db?sslrootcert=ca.pem', 1],
  ['h/db?sslmode=require&sslrootcert=ca.pem', 0],
  ['h/db?sslmode=verify-full', 0],
  ['h/db?sslmode=disable', 0],
  ['localhost,127.0.0.2,[::1],%2Frun/db', 0],
])('postgres://%s causes %i warnings of an unverified host', (rest, times) => {
  const [url, warn] = [`postgres://${rest}`, vi.fn()]
  // Clears the PG variables.
  parsed(url)
  warnOfAddress(url, 'store', warn)
  expect(warn).toHaveBeenCalledTimes(times)
})
