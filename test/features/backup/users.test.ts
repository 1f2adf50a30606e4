import { execFileSync } from 'node:child_process'
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { generateX25519Identity, identityToRecipient } from 'age-encryption'
import { expect, test } from 'vitest'
import { type BackupManifest, type BackupOptions, createServer } from '../../../src/index.ts'
import { datedBackups, datedName, rotate } from '../../../src/features/backup/server/rotation.ts'
import { createUserFiles } from '../../../src/server/backup/users.ts'
import { scratchDir, serve } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { account, admitted, tokenFileWith } from '../users/fleet.ts'
import { markersIn } from '../../support/markers.ts'
import { whyMissing } from '../../support/packages.ts'
import { DAY_MS, ScheduledNode } from './scene.ts'

const noAge = whyMissing('age')
const STATE = '{"usedIds":["ada","a-former-user"]}'

async function backedUp(backup: Partial<BackupOptions> = {}) {
  const ada = await account('ada')
  const { path: tokenFile, change } = await tokenFileWith({ people: [ada] })
  writeFileSync(`${tokenFile}.state`, STATE)
  const node = await new ScheduledNode().start(backup, { tokenFile })
  const [folder, target] = [await node.next(), scratchDir()]
  const [data, file] = [`${target}/node`, `${target}/tokens.json`]
  const restore = (...more: string[]) =>
    run(['restore', folder, '--data', data, '--token-file', file, ...more])
  const secrets = [ada.password, 'a-former-user']
  return { node, tokenFile, change, folder, target, data, file, restore, secrets }
}

async function keyPair() {
  const [secret, identity] = [await generateX25519Identity(), `${scratchDir()}/key`]
  writeFileSync(identity, secret)
  return { identity, encryptTo: await identityToRecipient(secret) }
}

test('a schedule writes no plain backup after an encrypted one', async () => {
  const { encryptTo } = await keyPair()
  const node = await new ScheduledNode().start({ encryptTo })
  const encrypted = await node.next()
  await node.start()
  await expect.poll(node.findings).toContain("set 'backup.encryptTo'")
  expect(await node.folders()).toEqual([encrypted])
})

test('encrypted users are restored for their owner only, and can sign in', async () => {
  const { identity, encryptTo } = await keyPair()
  const { node, folder, data, file, restore, secrets } = await backedUp({
    withUsers: true,
    encryptTo,
  })
  expect(markersIn(folder, secrets)).toEqual([])
  expect((await restore('--identity', identity)).stderr).toMatch(
    /removed users, revoked tokens and old passwords work again.*\n.*--id/,
  )
  expect(readFileSync(`${file}.state`, 'utf8')).toBe(STATE)
  expect(statSync(file).mode & 0o777).toBe(0o600)
  await node.start({}, { data, tokenFile: file })
  expect(await admitted(node.server, ['ada'])).toEqual(['ada'])
})

test('a backup has a plain token only as its hash, and the restored token works', async () => {
  const token = 'a-plain-token-of-more-than-32-characters'
  const tokenFile = `${scratchDir()}/tokens.json`
  const tokens = [{ name: 'reader', token, rights: [{ verbs: ['read'] }] }]
  writeFileSync(tokenFile, JSON.stringify({ tokens }))
  const node = await new ScheduledNode().start({}, { tokenFile })
  await node.server.state.set('a', 1)
  const folder = await node.next().then(() => node.next(DAY_MS))
  expect(markersIn(folder, [token])).toEqual([])
  const data = scratchDir()
  const file = `${scratchDir()}/tokens.json`
  expect((await run(['restore', folder, '--data', data, '--token-file', file])).code).toBe(0)
  await node.start({}, { data, tokenFile: file })
  const headers = { authorization: `Bearer ${token}` }
  expect((await fetch(`${node.server.url}/a`, { headers })).status).toBe(200)
})

test('a flag leaves the users out', async () => {
  const { path: tokenFile } = await tokenFileWith({ people: [await account('ada')] })
  const dir = scratchDir()
  await serve('--memory', '--token-file', tokenFile, '--backup-dir', dir, '--no-backup-with-users')
  await expect.poll(() => datedBackups(dir)).toHaveLength(1)
  expect((await datedBackups(dir))[0]!.manifest).not.toHaveProperty('users')
})

test('users can be decrypted by the program age, as for a hardware key', async (context) => {
  if (noAge) context.skip(noAge)
  const { identity, encryptTo } = await keyPair()
  const { folder, file, tokenFile, restore } = await backedUp({ withUsers: true, encryptTo })
  const decrypt = (name: string) =>
    execFileSync('age', ['-d', '-i', identity, '-o', name, `${name}.age`], { cwd: folder })
  decrypt('records.msgpack.gz')
  expect((await restore()).stderr).toContain('decrypt tokens.json.age too')
  for (const name of ['tokens.json', 'tokens.json.state']) decrypt(name)
  await restore()
  expect(readFileSync(file)).toEqual(readFileSync(tokenFile))
})

test('only scheduled backups have users, unless withUsers is false', async () => {
  const { node, folder, tokenFile, target, restore, secrets } = await backedUp({ withUsers: false })
  expect(markersIn(folder, secrets)).toEqual([])
  expect((await restore()).stderr).toContain('has no users')
  expect(readdirSync(target)).toEqual([])
  const added = await run([
    'token',
    'add',
    'op',
    '--admin',
    '--read',
    '**',
    '--token-file',
    tokenFile,
  ])
  await node.start({}, { tokenFile })
  expect(markersIn(await node.next(), secrets)).toEqual(secrets)
  await node.server.backupTo(`${target}/method`)
  const env = { SKERRY_TOKEN: added.stdout.trim() }
  expect((await run(['backup', `${target}/route`, '--url', node.server.url], env)).code).toBe(0)
  for (const name of ['method', 'route'])
    expect(markersIn(`${target}/${name}`, secrets)).toEqual([])
})

test('a restore writes nothing if a file exists, or if the users are damaged', async () => {
  const { folder, target, restore } = await backedUp()
  for (const name of ['tokens.json', 'tokens.json.state']) {
    const dir = scratchDir()
    writeFileSync(`${dir}/${name}`, 'newer')
    expect((await restore('--token-file', `${dir}/tokens.json`)).stderr).toContain('move it away')
    // The file may also appear while the records are restored.
    const files = { tokens: Buffer.from('{}'), state: Buffer.from(STATE) }
    await expect(createUserFiles(`${dir}/tokens.json`, files, async () => {})).rejects.toThrow(
      'EEXIST',
    )
    expect(readdirSync(dir)).toEqual([name])
    expect(readFileSync(`${dir}/${name}`, 'utf8')).toBe('newer')
  }
  const unwritable = ['--data', scratchDir(), '--token-file', `${folder}/backup.json/x`]
  expect((await restore(...unwritable)).stderr).toContain('SKERRY_FILE_FAILED')
  appendFileSync(`${folder}/tokens.json.state`, ' ')
  expect((await restore()).stderr).toContain('SKERRY_BACKUP_INVALID')
  expect(readdirSync(target)).toEqual([])
  expect((await run(['restore', folder, '--data', target])).stderr).toContain('were not restored')
})

test('the token file can be restored into the data directory', async () => {
  const { data, restore } = await backedUp()
  expect((await restore('--token-file', `${data}/tokens.json`)).code).toBe(0)
  expect(existsSync(`${data}/tokens.json`)).toBe(true)
})

test('with a broken token file, the data is backed up and the last good users stay', async () => {
  const { node, folder, tokenFile, change } = await backedUp({ withUsers: true, keep: 1 })
  writeFileSync(tokenFile, '{')
  const without = await node.next(DAY_MS)
  expect(await node.folders()).toEqual([folder, without])
  expect(node.findings()).toMatch(/has no users in its last backup.*not JSON/)
  await change({})
  expect([await node.next(60_000)]).toEqual(await node.folders())
  expect(node.findings()).toBe('')
})

test.each([
  ['UU---', [2]],
  ['U--U', [1]],
  ['UU-U', [0]],
  ['--UU', [0, 1]],
  ['--xx-', [0, 2]],
  ['--x', []],
  ['--xxx', [2]],
  ['-yyxx', []],
])(
  'of the backups %s, where U has users and x and y each lack a record, keeping two removes %j',
  async (kinds, days) => {
    const dir = scratchDir()
    const backups = Array.from(kinds, (kind, day) => {
      const name = datedName(new Date(day * DAY_MS))
      const manifest = {
        node: 'a',
        ...(kind === 'U' && { users: { tokens: '' } }),
        ...('xy'.includes(kind) && { damaged: [kind] }),
      } as BackupManifest
      mkdirSync(`${dir}/${name}`)
      writeFileSync(`${dir}/${name}/backup.json`, JSON.stringify(manifest))
      return { name, manifest }
    })
    const { removed } = await rotate(dir, backups.at(-1)!, 2)
    expect(removed).toEqual(days.map((day) => backups[day]!.name))
  },
)

test('backups in the folder of the app are refused', async () => {
  const app = scratchDir()
  writeFileSync(`${app}/index.html`, '')
  const created = createServer({ memory: true, app, backup: { dir: `${app}/backups` } })
  await expect(created).rejects.toThrow('everybody could read')
})
