import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import { expect, onTestFinished, test } from 'vitest'
import { Doc } from 'yjs'
import { type Client, connect, signIn } from '../../src/client.ts'
import { createServer, type Server, type ServerOptions } from '../../src/index.ts'
import { machineEnv } from '../../src/server/machine/env.ts'
import { SkerryProvider } from '../../src/yjs.ts'
import { run } from '../cli/in-process.ts'
import { connected } from '../client/connected.ts'
import { fileWith } from '../features/webhooks/receiver.ts'
import { freePort } from '../support/free-port.ts'
import { opened } from './devices.ts'
import { countingDirectory } from './directory.ts'
import { CENTURY_MS, dataAt, expectFile, listening } from './stored.ts'

// Opens what 0.6.0 was the first to store: team roles, conflicts, set-aside copies, kept lists and Yjs documents.

const COMMIT = '4de540a1'
const RED = 'teams/red'
const TOKENS = readFileSync(new URL(`${COMMIT}/tokens.json`, import.meta.url), 'utf8')

/** The node runs on the day after the data was made, since it drops old conflicts and devices. */
const THEN_MS = Date.parse('2027-01-03T12:00Z')
const ELAPSED_NS = BigInt(Date.now() - THEN_MS) * 1_000_000n

const tokenOf = (user: string, serial = 1) => `fake-token-${serial}-of-${user}`
const portOf = ({ url }: Server) => Number(new URL(url).port)
const pathsOf = (entries: readonly { path: string }[]) => entries.map(({ path }) => path).sort()
const ask = ({ url }: Server, ...words: string[]) =>
  run([...words, '--url', url], { SKERRY_TOKEN: tokenOf('operator') })

async function board(options: ServerOptions = {}): Promise<Server> {
  const data = await countingDirectory('data', COMMIT)
  return listening(
    createServer(
      {
        id: 'board',
        data,
        port: 0,
        tokenFile: fileWith(TOKENS),
        tombstoneTtlMs: CENTURY_MS,
        ...options,
      },
      { ...machineEnv, now: () => machineEnv.now() - ELAPSED_NS },
    ),
  )
}

async function read({ url }: Server, route: string): Promise<unknown> {
  const headers = { authorization: `Bearer ${tokenOf('operator')}` }
  return (await fetch(url + route, { headers })).json()
}

/** Copies a device's storage. The result opens it, in sync with a node or without any, and closes its last client. */
async function device(name: string, user: string, keep?: string) {
  const directory = join(await countingDirectory('devices', COMMIT), name)
  let client: Client | undefined
  return async (node?: Server, token = tokenOf(user)): Promise<Client> => {
    await client?.close()
    const options = {
      offline: 'board',
      directory,
      token,
      appVersion: '2.1',
      ...(keep && { keep: [keep] }),
    }
    const { sync } = (client = opened(connect, node ? portOf(node) : await freePort(), options))
    await (node ? sync.caughtUp() : expect.poll(() => sync.state.ready).toBe(true))
    return client
  }
}

test('team roles and claims give each user their teams', async () => {
  const { privateKey, publicKey } = await generateKeyPair('ES256')
  const jwks = fileWith(JSON.stringify({ keys: [await exportJWK(publicKey)] }))
  const node = await board({ jwt: { jwks, issuer: 'login', audience: 'skerry' } })
  const claims = { sub: 'dee', iss: 'login', aud: 'skerry', groups: ['/teams/red/editors'] }
  const jwt = new SignJWT({ ...claims, exp: THEN_MS / 1000 + 86_400 }).setProtectedHeader({
    alg: 'ES256',
  })
  const cy = await signIn(node.url, { name: 'cy', password: 'fake-password-of-cy' })
  for (const [token, teams] of [
    [tokenOf('ada'), ['red']],
    [tokenOf('bob'), ['blue', 'red']],
    [cy.token, ['blue']],
    [await jwt.sign(privateKey), ['red']],
  ] as const) {
    const client = connected(node.url, { token })
    const readable = async (glob: string) => pathsOf(await client.list(glob, { readable: true }))
    expect(await readable('teams/*/notes/1')).toEqual(teams.map((team) => `teams/${team}/notes/1`))
    expect(await readable('notices/*')).toEqual(teams.map((team) => `notices/${team}`))
  }
})

test('the node keeps its entries, its devices and its conflict', async () => {
  const node = await board()
  const depths = [1, 2, 3, 4, 5].map((depth) => node.state.list(Array(depth).fill('*').join('/')))
  expect((await Promise.all(depths)).flat()).toHaveLength(312)
  expect(await read(node, '/?api=conflicts')).toMatchObject({
    conflicts: [{ path: `${RED}/tasks/1`, loser: { text: '{"note":"by the office"}' } }],
  })
  const devices = ['ada', 'ada', 'ada', 'bob', 'ada'].map((user) => ({ user, appVersion: '2.1' }))
  expect(await read(node, '/_skerry/devices')).toMatchObject({ devices })
  await (
    await device('kept', 'ada')
  )(node)
  await expect
    .poll(() => read(node, '/_skerry/devices'))
    .toMatchObject({ total: 5, versions: [{ connected: 1 }] })
})

test('a pending recovery goes on, also with a device that does not know of the restore', async () => {
  const node = await board()
  const status = async () => (await ask(node, 'status', '--json')).stdout
  expect(await status()).toContain('devices-ahead')
  const dryRun = await ask(node, 'recover', '--devices', '--dry-run', '--json')
  expect(JSON.parse(dryRun.stdout)).toMatchObject({ absent: [{ user: 'ada', count: 3 }] })

  const aside = await device('aside', 'ada', `${RED}/notes/*`)
  const offline = await aside()
  expect(await offline.list(`${RED}/notes/*`)).toMatchObject(
    Array(2).fill({ data: { text: 'old' } }),
  )
  await expect.poll(() => offline.sync.state.setAside).toBe(3)
  await aside(node)
  const unaware = await device('unaware', 'bob', 'teams/blue/notes/*')
  expect(await (await unaware()).list('teams/blue/notes/*')).toHaveLength(3)
  const { sync } = await unaware(node)
  await expect.poll(() => sync.state.setAside).toBe(1)

  expect(await ask(node, 'recover', '--devices')).toMatchObject({ code: 0 })
  expect(await dataAt(node, `${RED}/notes/1`)).toEqual({ text: 'new' })
  expect(await dataAt(node, `${RED}/notes/2`)).toBeUndefined()
  await expectFile(node, `${RED}/notes/3`)
  expect(await node.state.list('teams/blue/notes/*')).toHaveLength(3)
  await expect.poll(status).not.toContain('devices-ahead')
})

test('a device keeps its roles and its conflict, and its unsent writes are checked for conflicts', async () => {
  const [node, open] = [await board(), await device('conflicts', 'bob', `${RED}/tasks/*`)]
  const conflict = (id: number) => ({
    path: `${RED}/tasks/${id}`,
    replaced: { note: 'by the office' },
  })
  expect((await open()).sync.state).toMatchObject({
    roles: ['editor:blue', 'editor:red'],
    conflicts: [conflict(1)],
    pending: 2,
  })
  expect((await open(node)).sync.state.conflicts).toMatchObject([conflict(1), conflict(2)])
  expect(await dataAt(node, `${RED}/tasks/3`)).toEqual({ note: 'by bob', done: true })
})

test('a list that was kept at run time answers by its indexes, and catches up', async () => {
  const open = await device('kept', 'ada')
  const answers = async (client: Client) => {
    const ids = async (options: object) =>
      (await client.list('teams/*/parts/*', { readable: true, ...options })).map(({ index }) =>
        Number(index),
      )
    return {
      P7: await ids({ where: { code: 'P7' } }),
      Q7: await ids({ where: { code: 'Q7' } }),
      due: await ids({ orderBy: 'due', limit: 2 }),
      count: (await ids({})).length,
      kept: client.sync.state.kept,
    }
  }
  const kept = { parts: { complete: true } }
  expect(await answers(await open())).toEqual({
    P7: [7],
    Q7: [],
    due: [299, 298],
    count: 300,
    kept,
  })
  await open(await board())
  expect(await answers(await open())).toEqual({ P7: [], Q7: [7], due: [7, 298], count: 299, kept })
})

test('the write in a reserved storage is delivered once, and only by its user', async () => {
  const [node, open] = [await board(), await device('reserved', 'ada')]
  await open(node, tokenOf('bob'))
  expect(await dataAt(node, `${RED}/stock`)).toEqual({ left: 10 })
  for (const copy of [open, await device('reserved', 'ada')]) {
    await copy(node, tokenOf('ada', 3))
    expect(await dataAt(node, `${RED}/stock`)).toEqual({ left: 9 })
  }
})

function editor(client: Client, name: string) {
  const doc = new Doc()
  const provider = new SkerryProvider(client, `${RED}/texts/${name}`, doc, {
    initial: (empty) => empty.getText('body').insert(0, 'soup'),
  })
  onTestFinished(() => provider.destroy())
  return { provider, body: doc.getText('body') }
}

async function contentOf(client: Client, name: string): Promise<unknown> {
  const { provider, body } = editor(client, name)
  await provider.whenLoaded
  await provider.destroy()
  return body.toDelta()
}

test('Yjs documents keep their unsent edits, their initial content and their deletion', async () => {
  const copy = () => device('text', 'ada', `${RED}/texts/*/*`)
  const [node, open] = [await board(), await copy()]
  const fish = { insert: 'Fish', attributes: { bold: true } }
  const offline = await open()
  expect(offline.sync.state.pending).toBe(4)
  expect(await contentOf(offline, 'menu')).toEqual([fish, { insert: ' soup of the day' }])
  expect(await contentOf(offline, 'draft')).toEqual([{ insert: 'Pea soup' }])

  const bob = connected(node.url, { token: tokenOf('bob') })
  const draft = editor(bob, 'draft')
  await draft.provider.whenLoaded
  draft.body.insert(4, '!')
  await draft.provider.destroy()
  for (const each of [open, await copy()]) {
    await each(node)
    expect(await contentOf(bob, 'menu')).toEqual([fish, { insert: ' soup of the day, with bread' }])
    expect(await contentOf(bob, 'draft')).toEqual([{ insert: 'Pea soup!' }])
  }
  await expect(contentOf(bob, 'gone')).rejects.toMatchObject({ code: 'SKERRY_DOCUMENT_DELETED' })
})
