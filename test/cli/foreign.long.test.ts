import { Command } from 'commander'
import { existsSync, writeFileSync } from 'node:fs'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { beforeAll, describe, expect, test } from 'vitest'
import { commandFiles } from '../../src/cli/commands.ts'
import type { Server } from '../../src/index.ts'
import { runningNode } from '../server/running.ts'
import { scratchDir, SkerryCommand } from './command.ts'
import { run } from './in-process.ts'

const PAGE = '<!doctype html><html><title>Guest network</title><p>Please sign in</p></html>'

/** What servers that are no node do with any request, by the first part of its path. */
const SERVERS: Readonly<Record<string, (response: ServerResponse) => void>> = {
  html: (response) => response.setHeader('content-type', 'text/html').end(PAGE),
  json: (response) => response.setHeader('content-type', 'application/json').end('{"ok":true}'),
  redirect: (response) => response.writeHead(307, { location: '/html/login' }).end(),
  cut: (response) => {
    response.writeHead(200, { 'content-type': 'application/json', 'content-length': 100 })
    response.write('{"half":', () => response.destroy())
  },
  silent: () => undefined,
}

/** The line with which a command ends, by the server that it asked. */
const SAID: Readonly<Record<string, RegExp>> = {
  html: /^SKERRY_NODE_FOREIGN: .*the server at \S+ is not a Skerry node: it answered 200 with the page 'Guest network'; maybe this network wants you to sign in first; name a node with --url/m,
  json: /^SKERRY_NODE_FOREIGN: .* it answered 200: \{"ok":true\}; name a node with --url/m,
  redirect: /^SKERRY_NODE_FOREIGN: .* it redirects to \S+\/html\/login, which answered 200 with/m,
  cut: /^SKERRY_NODE_UNREACHABLE: .*the answer of \S+ was cut off: /m,
  silent: /^SKERRY_NODE_UNREACHABLE: .* it took too long to answer; --timeout-ms sets/m,
  token: /^SKERRY_UNAUTHENTICATED: .*; pass a valid token by SKERRY_TOKEN or --token/m,
}

/** Every command that asks a node, with arguments that a node would take. */
const COMMANDS: readonly (readonly string[])[] = [
  ['get', 'a'],
  ['list', '*', '--json'],
  ['set', 'a', '1'],
  ['set', 'a', '1', '--commit', 'ALL'],
  ['push', 'a/*', '1'],
  ['patch', 'a', '{}'],
  ['delete', 'a'],
  ['add', 'a', '{"left":1}'],
  ['count', 'a/*'],
  ['watch', 'a'],
  ['bench', '--against'],
  ['status'],
  ['status', '--check'],
  ['history', 'a'],
  ['history', 'a', '--restore', '1'],
  ['history', 'a', '--clear'],
  ['history', '--since', '1h'],
  ['forget', 'north'],
  ['refused'],
  ['devices'],
  ['refused', '--dismiss', 'a'],
  ['task', 'list'],
  ['task', 'retry', 'a/*'],
  ['webhook', 'list'],
  ['webhook', 'skip', 'a'],
  ['webhook', 'reset', 'a', '--from', 'now'],
  ['webhook', 'dismiss', 'a'],
  ['retire', 'north'],
  ['recover', '--from', 'north'],
  ['revert', 'a/*', '--since', '1h', '--yes'],
  ['follow', 'a/*', '--once'],
  ['withheld'],
  ['withheld', '--drop', 'a'],
  ['leader'],
  ['leader', '--stays'],
  ['applied', 'a'],
  ['rollout', 'a'],
  ['file', 'put', 'ENTRIES'],
  ['file', 'get', 'a', 'FILE'],
  ['file', 'attach', 'a', 'f'.repeat(64)],
  ['export', 'FILE'],
  ['import', 'ENTRIES'],
  ['import', 'RECORDS', '--into', 'a/*', '--yes'],
  ['backup', 'FILE'],
  ['backup', '--now'],
  ['account', 'list'],
  ['account', 'show', 'a'],
  ['account', 'suspend', 'a'],
  ['account', 'resume', 'a'],
  ['account', 'delete', 'a'],
  ['account', 'import', 'USERS'],
  ['account', 'restore-team', 'a', '--owner', 'b'],
  ['cluster', 'members'],
  ['cluster', 'join'],
  ['cluster', 'leave'],
  ['cluster', 'drain'],
  ['cluster', 'decommission', 'north'],
  ['cluster', 'owner', 'a'],
  ['cluster', 'keys', 'a'],
  ['cluster', 'events'],
  ['events', 'put', '1'],
  ['events', 'get', 'a'],
  ['events', 'scan'],
  ['events', 'tail'],
  ['events', 'intervals'],
  ['events', 'export', 'FILE'],
  ['events', 'repair'],
  ['events', 'under-replicated'],
  ['events', 'consumers'],
  ['events', 'reset', 'a', '--from', 'now', '--yes'],
  ['events', 'dead-letters', 'a'],
  ['events', 'replay', 'a'],
  ['events', 'discard', 'a', '--yes'],
  ['events', 'forget', 'a', '--yes'],
]

/** It waits for a node to come, and says so. */
const WAITS = ['watch cut', 'watch silent']

test('the table has every command that asks a node', async () => {
  const program = new Command()
  for (const { load } of commandFiles) (await load())(program, '')
  const leaves = (command: Command, name: string): string[] =>
    command.commands.length > 0
      ? command.commands.flatMap((each) => leaves(each, `${name} ${each.name()}`.trim()))
      : command.options.some(({ long }) => long === '--url' || long === '--against')
        ? [name]
        : []
  const named = COMMANDS.map(([first, second]) =>
    ['account', 'cluster', 'events', 'file', 'task', 'webhook'].includes(first!)
      ? `${first} ${second}`
      : first,
  )
  expect([...new Set(named)].sort()).toEqual(leaves(program, '').sort())
})

/** These run as processes, which shows that nothing keeps them alive after a failure. */
const SPAWNED = ['export', 'watch']

describe('commands against servers that are not nodes, and with a wrong token', () => {
  const addresses: Record<string, string> = {}
  beforeAll(async () => {
    const server = createServer(({ url }, response) => SERVERS[url!.split('/')[1]!]!(response))
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    const { port } = server.address() as AddressInfo
    for (const name of Object.keys(SERVERS)) addresses[name] = `http://127.0.0.1:${port}/${name}`
    return () => {
      server.close()
      server.closeAllConnections()
    }
  })

  test.each([...Object.keys(SERVERS), 'token'])('%s', { timeout: 600_000 }, async (kind) => {
    const dir = scratchDir()
    const files: Readonly<Record<string, string>> = {
      FILE: join(dir, 'out'),
      ENTRIES: join(dir, 'entries'),
      RECORDS: join(dir, 'records.csv'),
      USERS: join(dir, 'users.csv'),
    }
    writeFileSync(files['ENTRIES']!, '{"path":"a","created":1,"updated":0,"data":1}\n')
    writeFileSync(files['RECORDS']!, 'id\n1\n')
    writeFileSync(files['USERS']!, 'email\nada@example.com\n')
    const url = addresses[kind] ?? (await nodeWithTokens(dir)).url
    const env = { SKERRY_TOKEN: 'another-token' }
    for (const args of COMMANDS) {
      const typed = args.map((arg) => files[arg] ?? arg)
      typed.push(args[0] === 'bench' ? url : `--url=${url}`)
      if (kind === 'silent') typed.push('--timeout-ms=20')
      if (WAITS.includes(`${args[0]} ${kind}`)) {
        await new SkerryCommand(typed, env).logs('; waiting for it')
        continue
      }
      const ending = await (SPAWNED.includes(args[0]!)
        ? new SkerryCommand(typed, env).ending()
        : run(typed, env))
      const stderr = expect.stringMatching(SAID[kind]!) as string
      expect.soft(ending, args.join(' ')).toMatchObject({ code: 1, stdout: '', stderr })
    }
    expect(existsSync(files['FILE']!)).toBe(false)
  })
})

function nodeWithTokens(dir: string): Promise<Server> {
  const tokenFile = join(dir, 'tokens.json')
  const operator = { name: 'operator', token: 'a-token-of-an-operator', rights: [] }
  writeFileSync(tokenFile, JSON.stringify({ tokens: [operator] }))
  return runningNode({
    ...{ tokenFile, memory: false, data: join(dir, 'data') },
    cluster: { name: 'c' },
    events: { replicationFactor: 1 },
  })
}
