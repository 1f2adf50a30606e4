import { Ajv } from 'ajv'
import { Command } from 'commander'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { resolveOptions } from '../../src/assembly/options.ts'
import { failureOf } from '../../src/cli/failure.ts'
import { addServe } from '../../src/cli/serve.ts'
import { nodeOptions } from '../../src/cli/serve/service.ts'
import { inWords } from '../../src/cli/serve/log-format.ts'
import { resolveSettings } from '../../src/cli/settings.ts'
import { flagOf, serveOptions } from '../../src/cli/options.ts'
import { type ServerConfig, SkerryError } from '../../src/index.ts'
import { checkOptions, type Option } from '../../src/server/options/option.ts'
import { packageFile, read } from '../repo/sources.ts'
import { runningNode } from '../server/running.ts'
import { run as runProcess, scratchDir, serve } from './command.ts'
import { run } from './in-process.ts'

function configFile(text: string): string {
  const file = join(scratchDir(), 'skerry.json')
  writeFileSync(file, text)
  return file
}

const resolved = async (flags: Record<string, unknown>, env = {}) =>
  resolveOptions(nodeOptions(resolveSettings(flags, env)))

describe('where options come from', () => {
  test('without options, a node listens on loopback at port 8800, and keeps its data on disk', async () => {
    expect(await resolved({})).toMatchObject({
      host: '127.0.0.1',
      port: 8800,
      data: 'skerry-data',
    })
  })

  test('a flag wins over a variable, and a variable over the config file', () => {
    const config = configFile('{"port": 1, "id": "file", "logLevel": "warn"}')
    const env = { SKERRY_CONFIG: config, SKERRY_PORT: '2', SKERRY_ID: 'variable' }
    expect(resolveSettings({ port: '3' }, env)).toMatchObject({
      port: 3,
      id: 'variable',
      logLevel: 'warn',
    })
  })

  test('variables that only other commands read are no options of a node', () => {
    const env = { SKERRY_URL: 'office:1', SKERRY_TOKEN: 'x', SKERRY_TLS_CA: 'ca.pem' }
    expect(resolveSettings({}, env)).toEqual(resolveSettings({}, {}))
    expect(() => resolveSettings({}, { SKERRY_PROT: '1' })).toThrow(/SKERRY_PROT/)
  })

  test('a list is a repeated flag, a variable with commas, or an array in the file', async () => {
    const key = ['users/*', 'settings']
    expect((await resolved({ key }, {})).keys).toEqual(key)
    expect((await resolved({}, { SKERRY_KEY: 'users/*,settings' })).keys).toEqual(key)
    const withComma = ['a,b/*', 'settings']
    expect((await resolved({}, { SKERRY_KEY: JSON.stringify(withComma) })).keys).toEqual(withComma)
    const config = configFile(JSON.stringify({ $schema: './config.schema.json', key }))
    expect((await resolved({ config }, {})).keys).toEqual(key)
    const single = configFile('{"key": "users/*"}')
    expect((await resolved({ config: single }, {})).keys).toEqual(['users/*'])
  })

  test('the leader in a config file is one address or a list of them', () => {
    for (const leader of ['office:1', ['office:1', 'office:2']]) {
      const config = configFile(JSON.stringify({ leader }))
      expect(resolveSettings({ config }, {}).leader).toEqual([leader].flat())
    }
    const config = configFile('{"leader": 1}')
    expect(() => resolveSettings({ config }, {})).toThrow(/leader/)
  })

  test('--memory sets aside a directory named in a weaker place, and the other way round', () => {
    const memory = resolveSettings({ memory: true }, { SKERRY_DATA: 'dir' })
    expect(memory).toMatchObject({ memory: true })
    expect(memory).not.toHaveProperty('data')
    const data = resolveSettings({ data: 'dir' }, { SKERRY_MEMORY: 'true' })
    expect(data).toMatchObject({ data: 'dir' })
    expect(data).not.toHaveProperty('memory')
  })
})

test('config file and program take the names of each other, with the same result', async () => {
  const asFlags: ServerConfig = {
    ...{ allowedHost: 'shop', leader: ['a:1', 'b:1'], history: ['prices/*=20'], key: 'a/*' },
    ...{ pullKey: 'prices/*', cluster: 'c', zone: 'z', otherZoneReplicas: 1 },
    ...{
      tlsCert: 'c',
      tlsKey: 'k',
      tlsClientCa: 'ca',
      jwks: 'f',
      jwtIssuer: 'i',
      jwtAudience: 'a',
    },
  }
  const same = {
    ...{
      allowedHosts: ['shop'],
      leader: 'a:1',
      otherLeaders: ['b:1'],
      history: { 'prices/*': 20 },
    },
    cluster: { name: 'c', zone: 'z' },
    events: { replicationStrategy: { otherZoneReplicas: 1 } },
    tls: { cert: 'c', key: 'k', ca: 'ca', requestClientCertificate: true },
    jwt: { jwks: 'f', issuer: 'i', audience: 'a' },
  }
  const keys = [{ path: 'a/*' }, { path: 'prices/*', direction: 'pull' as const }]
  const isValid = new Ajv().compile(JSON.parse(read('docs/config.schema.json')) as object)
  for (const options of [asFlags, { ...same, keys }]) {
    const config = configFile(JSON.stringify(options))
    expect(resolveOptions(options)).toMatchObject({ ...same, allKeys: keys })
    expect(await resolved({ config })).toMatchObject({ ...same, allKeys: keys })
    expect(isValid(options)).toBe(true)
  }
})

test('the published schema refuses no value that an option takes, and each of a wrong type', () => {
  const ajv = new Ajv()
  const published = JSON.parse(read('docs/config.schema.json')) as {
    properties: Record<string, object>
  }
  const texts = ['', 'a', 'ONE', 'full', 'http://h:1', 'a b', 'a=1', ['a'], ['a=1'], ['']]
  const others = [-1, 0, 1, 1.5, 60_000, 65_536, 1e9, true, false, null, {}, [], ['a', 1]]
  for (const [name, schema] of Object.entries(published.properties).slice(1)) {
    const isValid = ajv.compile(schema)
    const isTaken = (value: unknown) => {
      try {
        return Boolean(checkOptions(serveOptions, { [name]: value }))
      } catch (error) {
        expect(error).toBeInstanceOf(SkerryError)
        return false
      }
    }
    expect(
      texts.filter((value) => isTaken(value) && !isValid(value)),
      name,
    ).toEqual([])
    expect(others.filter(isTaken), name).toEqual(others.filter((value) => isValid(value)))
  }
})

/** Reads the arguments as `skerry serve` does, up to the start of the node. */
async function refusal(args: readonly string[], env = {}) {
  const program = new Command().exitOverride().configureOutput({ outputError: () => undefined })
  addServe(program)
  program.commands[0]!.action(async (flags: Record<string, unknown>) => {
    await resolved(flags, env)
  })
  return program.parseAsync(['serve', ...args], { from: 'user' }).then(
    () => undefined,
    (thrown) => failureOf(thrown, 'skerry serve'),
  )
}

describe('wrong options end with exit 2 and one line that names them', () => {
  const cases: [
    name: string,
    args: readonly string[],
    env: Record<string, string>,
    said: RegExp,
  ][] = [
    ['an unknown flag', ['--prot=1'], {}, /^SKERRY_OPTION_UNKNOWN: .*--prot/],
    ['what is open, and nothing closed', ['--open=a'], {}, /^SKERRY_OPTION_INVALID: .*--static/],
    [
      'an open path that is none',
      ['--static', '--open=a//b'],
      {},
      /^SKERRY_OPTION_INVALID: .*open.*a\/\/b/,
    ],
    ['a port that is no number', ['--port=http'], {}, /^SKERRY_OPTION_INVALID: .*--port/],
    ['a port too large', ['--port=65536'], {}, /^SKERRY_OPTION_INVALID: .*--port/],
    ['a flag without its value', ['--port'], {}, /^SKERRY_OPTION_INVALID: .*--port/],
    ['a certificate without its key', ['--tls-cert=x'], {}, /^SKERRY_OPTION_INVALID: .*--tls-key/],
    ['an address that is none', ['--peer=http://'], {}, /^SKERRY_OPTION_INVALID: .*--peer/],
    ['a key that is no path', ['--key=a//b'], {}, /^SKERRY_OPTION_INVALID: .*key.*a\/\/b/],
    ['a key with a leader, and none', ['--key-leader=a'], {}, /^SKERRY_OPTION_INVALID: .*--key-le/],
    ['a key led by nobody', ['--key-leader=a=h:1'], {}, /^SKERRY_OPTION_INVALID: .*'a'.*leader/],
    ['a key led twice', ['--local-key=a', '--key-leader=a=h:1'], {}, /^SKERRY_OPTION_INVALID: /],
    ['a history of no number', ['--history=a=x'], {}, /^SKERRY_OPTION_INVALID: .*--history/],
    ['a history too long', ['--history=a=1001'], {}, /^SKERRY_OPTION_INVALID: .*history\['a'\]/],
    ['a history of no path', ['--history=a//b=1'], {}, /^SKERRY_OPTION_INVALID: .*history.*a\/\/b/],
    ['two kinds of storage', ['--memory', '--data=x'], {}, /^SKERRY_OPTION_INVALID: .*--memory/],
    ['an unknown variable', [], { SKERRY_LEADR: 'x' }, /^SKERRY_OPTION_UNKNOWN: .*SKERRY_LEADR/],
    ['a malformed variable', [], { SKERRY_PORT: '' }, /^SKERRY_OPTION_INVALID: .*SKERRY_PORT/],
    ['a superfluous word', ['twice'], {}, /too many arguments/],
    ['a store on Redis', ['--redis=redis://h'], {}, /^SKERRY_OPTION_REMOVED: .*skerry restore/],
    ['its name', [], { SKERRY_REDIS_NAME: 'x' }, /^SKERRY_OPTION_REMOVED: .*skerry restore/],
    ['an issuer without keys', ['--jwt-issuer=x'], {}, /^SKERRY_OPTION_INVALID: .*--jwks/],
  ]
  test.each(cases)('%s', async (_name, args, env, said) => {
    const failure = await refusal(args, env)
    expect(failure?.line).toMatch(said)
    expect(failure?.exitCode).toBe(2)
  })

  test('a process with a store on Redis prints that line alone, without the password', async () => {
    const { code, stdout, stderr } = await runProcess(['serve', '--redis=redis://:pw@h'])
    expect(stderr).toMatch(/^SKERRY_OPTION_REMOVED: (?!.*pw).*--redis/)
    expect(stderr.trimEnd()).not.toContain('\n')
    expect({ code, stdout }).toEqual({ code: 2, stdout: '' })
  })

  test.each([
    ['an unknown member', '{"prot": 1}', /^SKERRY_OPTION_UNKNOWN: .*prot of skerry\.json/],
    [
      'a member of the wrong type',
      '{"port": "1"}',
      /^SKERRY_OPTION_INVALID: .*port of skerry\.json/,
    ],
    [
      'a list with a wrong element',
      '{"key": [1]}',
      /^SKERRY_OPTION_INVALID: .*key of skerry\.json/,
    ],
    ['no JSON', '{port', /^SKERRY_OPTION_INVALID: .*--config/],
    ['no object', '[]', /^SKERRY_OPTION_INVALID: .*--config/],
  ])('a config file with %s', async (_name, text, said) => {
    const failure = await refusal(['--config', configFile(text)])
    expect(failure?.line).toMatch(said)
    expect(failure?.exitCode).toBe(2)
  })

  test('an unknown command is reported, and no command at all prints nothing on stdout', async () => {
    const unknown = await run(['sevre'])
    expect(unknown).toMatchObject({ code: 2, stdout: '' })
    expect(unknown.stderr).toMatch(/^SKERRY_OPTION_INVALID: .*'sevre'.*--help\n$/)
    expect(await run([])).toMatchObject({ code: 2, stdout: '' })
  })
})

test('--version prints the version of the package, alone', async () => {
  const { version } = packageFile() as unknown as { version: string }
  expect(await run(['--version'])).toMatchObject({ code: 0, stdout: `${version}\n`, stderr: '' })
})

test('keys with leaders of their own come from flags and from the file alike', async () => {
  const [leader, branch] = [await runningNode(), await runningNode()]
  const localKey = ['mine/*']
  const config = configFile(JSON.stringify({ memory: true, leader: leader.url, localKey }))
  const flags = ['--key=users/*', `--key-leader=log/*=${branch.url}`]
  const node = await serve('--config', config, ...flags)
  for (const path of ['mine/1', 'log/1', 'users/1']) {
    await fetch(`${node.url}/${path}`, { method: 'POST', body: '1' })
  }
  const status = async (url: string, path: string) => (await fetch(`${url}/${path}`)).status
  await expect.poll(() => status(leader.url, 'users/1')).toBe(200)
  await expect.poll(() => status(branch.url, 'log/1')).toBe(200)
  // The feed is in order: what was written before would be there by now.
  expect(await status(leader.url, 'mine/1')).toBe(404)
  expect(await status(leader.url, 'log/1')).toBe(404)
  expect(await status(branch.url, 'mine/1')).toBe(404)
  expect(await status(branch.url, 'users/1')).toBe(404)
})

test('serve --static serves what --open names, and nothing else', async () => {
  const node = await serve('--memory', '--static', '--open=users/*', '--open=settings')
  const status = async (method: string, path: string, body?: string): Promise<number> =>
    (await fetch(`${node.url}/${path}`, { method, ...(body !== undefined && { body }) })).status
  expect(await status('POST', 'users/ada', '1')).toBe(200)
  expect(await status('POST', 'settings', '1')).toBe(200)
  expect(await status('GET', 'users/*')).toBe(200)
  expect(await status('POST', 'log/1', '1')).toBe(403)
  for (const path of ['other', '*', 'users/ada/pets', '?api=keys', '?api=info', '?api=state']) {
    expect(await status('GET', path)).toBe(403)
  }
  // Leaders of the pivot protocol ask it whether this node lives.
  expect(await status('GET', '')).toBe(200)
})

test('--event-retention and --event-export reach the events of the node', () => {
  const settings = resolveSettings({ eventRetention: 'P400D', eventExport: 'old' }, {})
  const events = { retention: 'P400D', exportDirectory: 'old' }
  expect(settings).toEqual({ events })
  for (const eventRetention of ['400', 'P0D', 'P1Y']) {
    expect(() => resolveSettings({ eventRetention }, {})).toThrow(/such as P400D/)
  }
})

test('the help of serve has all options, in the groups of docs/reference/options.md', () => {
  const program = new Command()
  addServe(program)
  const help = program.commands[0]!.helpInformation()
  const page = read('docs/reference/options.md')
  const shown = help.matchAll(/^(\S[^:\n]*):$|^ {2}(--[a-z-]+)/gm)
  const listed = page.matchAll(/^## (.+)$|^\| `(--[a-z-]+)/gm)
  const namesIn = (found: Iterable<RegExpExecArray>) =>
    [...found].map(([, group, flag]) => group ?? flag)
  // The page names a negated flag in the row of its option.
  const hasRow = (name = '') => name !== '--config' && !name.startsWith('--no-')
  expect(namesIn(shown).filter(hasRow)).toEqual(namesIn(listed))
})

test('the help of serve begins with the common flags, and lists each flag once', () => {
  const program = new Command()
  addServe(program)
  const help = program.commands[0]!.helpInformation()
  const flagsIn = (text: string) => text.match(/(?<=^ {2})--[a-z-]+/gm) ?? []
  const first = flagsIn(help.split(/^\S[^:\n]*:$/m)[1]!)
  expect(first).toEqual(expect.arrayContaining(['--data', '--leader', '--token-file', '--config']))
  expect(first.length).toBeLessThan(15)
  const expected = Object.entries<Option>(serveOptions).flatMap(([name, { flag = name, kind }]) =>
    flag !== false && kind.parse ? [flagOf(flag)] : [],
  )
  expect([...flagsIn(help)].sort()).toEqual(
    [...expected, '--config', '--no-backup-with-users'].sort(),
  )
})

test('on a terminal the log is in words', () => {
  const line = (fields: object) =>
    inWords(JSON.stringify({ level: 40, time: 0, pid: 1, ...fields }))
  expect(line({ msg: 'link lost', peer: 'shop-1', reason: 'it is "away"' })).toMatch(
    /^\d\d:\d\d:\d\d warn {2}link lost peer=shop-1 reason="it is \\"away\\""\n$/,
  )
  expect(
    line({ msg: 'failed', err: { type: 'Error', message: 'no\nroom', stack: 's' } }),
  ).toContain('warn  failed err="no\\nroom"\n')
})
