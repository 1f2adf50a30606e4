import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { Command } from 'commander'
import { expect, test } from 'vitest'
import { addCommands } from '../../../src/cli/commands.ts'
import { RECORDS_FILE } from '../../../src/server/backup/backup.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { HASH_MARK, OPERATOR, signUp, startApp } from './scene.ts'

const ORDINARY = 'an ordinary entry'

/** These ask no node for its data, or don't end; their routes are asked directly. */
const NOT_RUN = /^(serve|demo|new|bench|sim|restore|check|sql|token|person|enroll|watch|help)\b/

async function commandsBelow(parent?: Command, prefix = ''): Promise<[string, Command][]> {
  if (!parent) await addCommands((parent = new Command()), '', undefined)
  const found: [string, Command][] = []
  for (const command of parent.commands) {
    const name = prefix + command.name()
    if (command.commands.length > 0) found.push(...(await commandsBelow(command, `${name} `)))
    else if (!NOT_RUN.test(name)) found.push([name, command])
  }
  return found
}

test('no route or command gives a hash, a session or an address to a user who may read everything', async () => {
  const app = await startApp(
    { roles: ['user', 'reader'] },
    { data: scratchDir(), history: { '**': 5 } },
  )
  const [ada, reader] = [await signUp(app, 'ada'), await signUp(app, 'bob')]
  const organizationId = await ada.newTrip('north')
  await ada.write()
  await app.node.state.set('news/1', ORDINARY)
  const { session } = await ada.must<{ session: { token: string } }>('get-session')
  const secrets = [HASH_MARK, session.token, ada.email]
  const secretsIn = (text: string) => secrets.filter((secret) => text.includes(secret))
  const records = [
    ...(await app.node.store.notes('accounts/')),
    ...(await app.node.store.notes('secret/accounts/')),
  ].filter(({ value }) => secretsIn(Buffer.from(value).toString()).length > 0)
  expect(secretsIn(Buffer.concat(records.map(({ value }) => value)).toString())).toEqual(secrets)
  const globs = ['**', '*/*', '*/*/*', '*/*/*/*']
  const targets = [...globs, `users/${ada.id}/note`, ...records.map(({ name }) => name)]
  const ask = (route: string, method = 'GET', token = reader.token) =>
    fetch(app.url + route, {
      method,
      headers: { authorization: `Bearer ${token}` },
      ...(method.startsWith('P') && { body: '{}' }),
    })
  const answers = new Map<string, string>()

  const pages = /is one of ([\w, -]+)/.exec(await (await ask('/?api')).text())![1]!.split(', ')
  for (const key of [...app.node.routes.keys, ...pages.map((page) => `GET /?api=${page}`)]) {
    const [method, template] = key.split(' ')
    for (const route of new Set(targets.map((target) => template!.replace(/\*|:\w+/, target))))
      answers.set(`${method} ${route}`, await (await ask(route, method)).text())
  }
  for (const glob of globs.slice(1))
    answers.set(`socket ${glob}`, (await reader.watch(glob)).received())

  const env = { SKERRY_URL: app.url, SKERRY_TOKEN: reader.token }
  for (const [name, command] of await commandsBelow()) {
    const samples: Record<string, string> = {
      json: '{}',
      address: app.url,
      dir: scratchDir(),
      file: join(scratchDir(), 'out'),
    }
    const names = command.registeredArguments.map((argument) => argument.name())
    const asked = names.includes('glob') ? globs : [`accounts/user/${ada.id}`]
    for (const target of asked) {
      const args = [...name.split(' '), ...names.map((one) => samples[one] ?? target)]
      if (command.options.some(({ long }) => long === '--once')) args.push('--once')
      const { stdout, stderr } = await run(args, env)
      answers.set(`skerry ${args.join(' ')}`, stdout + stderr)
    }
  }

  const query = new URLSearchParams({ organizationId, userId: ada.id, id: ada.id }).toString()
  for (const { path } of Object.values<{ path?: string }>(app.auth.api))
    if (path)
      answers.set(`auth ${path}`, await (await reader.call(`${path.slice(1)}?${query}`)).text())

  const copy = join(scratchDir(), 'copy.sqlite')
  await app.node.sql(`vacuum into '${copy}'`)
  answers.set('report copy', readFileSync(copy, 'latin1'))
  answers.set('export', await (await ask('/_skerry/export', 'GET', OPERATOR)).text())

  for (const way of [
    'GET /*/*',
    'GET /_skerry/feed/**',
    'socket */*',
    'skerry list */*',
    'report copy',
    'export',
  ])
    expect(answers.get(way), way).toContain(ORDINARY)
  for (const [way, text] of answers) expect(secretsIn(text), way).toEqual([])

  // A backup is compressed, so the table would not notice it.
  expect((await ask('/_skerry/backup')).status).toBe(403)
  const backup = scratchDir()
  await run(['backup', backup], { ...env, SKERRY_TOKEN: OPERATOR })
  expect(secretsIn(gunzipSync(readFileSync(join(backup, RECORDS_FILE))).toString())).toEqual([
    HASH_MARK,
    ada.email,
  ])
})
