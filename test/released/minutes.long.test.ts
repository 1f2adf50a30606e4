import { createHash } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { describe, expect, test } from 'vitest'
import type { Server } from '../../src/index.ts'
import { scratchDir } from '../cli/command.ts'
import { all } from '../events/trio.ts'
import { trySignIn } from '../features/users/fleet.ts'
import expected from './c1dcbf44/expected.json' with { type: 'json' }
import { ask, passwordOf, restore, startIn, tokenOf, unpack } from './c1dcbf44/setup.ts'
import { dataAt, dataIn, fileIn } from './stored.ts'

// Opens what 0.9.0 was the first to store: continuous backups. Each has two runs, and the second has no base.

/** The key is made up, and protects nothing. */
const IDENTITY = 'AGE-SECRET-KEY-1SCVWH9QZ7U46G89Z3L06EU86YWGSQ7TY9YR2RS4NLZLL8M6Z9D2Q87M7AJ'
const RECIPIENT = 'age1ahctjps9mdgj89czv4knqx862hwykel2au8frv4n4vgtrcxdhu2q8en8d0'

const OPTIONS = {
  id: 'minutes',
  history: { 'notes/*': 5 },
  cluster: { name: 'minutes' },
  events: { replicationFactor: 1 },
}

const OLD = 'before the backup'

const STATES = {
  first: {
    notes: { gone: expect.any(String) as string, may: 'draft', old: OLD },
    pages: 3,
    events: [1],
    users: ['ada'],
  },
  second: {
    notes: { june: 'draft', may: 'agreed', old: OLD },
    pages: 7,
    events: [1, 2],
    users: ['ada', 'bob'],
  },
  latest: {
    notes: { june: 'agreed', old: OLD },
    pages: 12,
    events: [1, 2],
    users: ['ada', 'bob'],
  },
}

type Time = keyof typeof STATES

async function readText({ url }: Server, path: string): Promise<string> {
  const headers = { authorization: `Bearer ${tokenOf('operator')}` }
  return (await fetch(`${url}/${path}`, { headers })).text()
}

async function expectState(node: Server, tokenFile: string, time: Time): Promise<void> {
  const notes = await node.state.list<{ text: string }>('notes/*')
  const { people } = JSON.parse(readFileSync(tokenFile, 'utf8')) as { people: { name: string }[] }
  expect({
    notes: Object.fromEntries(notes.map(({ index, data }) => [index, data.text])),
    ...((await dataAt(node, 'totals/all')) as object),
    events: (await all(node.events.scan())).map(({ event }) => (event as { n: number }).n),
    users: people.map(({ name }) => name),
  }).toEqual(STATES[time])
  for (const { path, index, data } of notes.filter(({ index }) => /may|june/.test(index))) {
    const bytes = createHash('shake256', { outputLength: 20_000 }).update(index).digest()
    expect(bytes.equals(await buffer(await node.readFile(path, fileIn(data)))), path).toBe(true)
  }
  expect(await readText(node, 'odd/1')).toContain(
    '{"id":18446744073709551617,"price":1.10,"town":"Łódź"}',
  )
}

describe.each(['plain', 'encrypted'] as const)('the %s backup', (kind) => {
  async function expectRestored(folder: string, time: Time): Promise<Server> {
    const tokenFile = join(scratchDir(), 'tokens.json')
    const flags = ['--token-file', tokenFile]
    if (time !== 'latest') flags.push('--at', expected.minutes[kind][time])
    if (kind === 'encrypted') {
      writeFileSync(join(folder, 'backup.key'), IDENTITY)
      flags.push('--identity', join(folder, 'backup.key'))
    }
    const data = await restore(join(folder, 'backup'), ...flags)
    const node = await startIn(folder, { ...OPTIONS, data, tokenFile })
    await expectState(node, tokenFile, time)
    return node
  }

  test.each(['first', 'second'] as const)('restores to the %s time', async (time) => {
    const node = await expectRestored(join(await unpack('minutes'), kind), time)
    expect((await trySignIn(node, 'ada', passwordOf('ada'))).status).toBe(200)
  })

  test('restores to its end, with the history', async () => {
    const node = await expectRestored(join(await unpack('minutes'), kind), 'latest')
    const versions = dataIn(await readText(node, '_skerry/history/notes/june'))
    expect(versions).toMatchObject([{ text: 'agreed' }, { text: 'draft' }])
  })

  test('leaves its restored node paused, since 0.9.0 has not waited for it', async () => {
    const folder = join(await unpack('minutes'), kind)
    const to = join(folder, 'backup')
    writeFileSync(join(folder, 'backup.key'), IDENTITY)
    const data = await restore(to, '--resume', '--identity', join(folder, 'backup.key'))
    const backup = { to, ...(kind === 'encrypted' && { encryptTo: [RECIPIENT] }) }
    const node = await startIn(folder, { ...OPTIONS, data, backup })
    await expect.poll(() => node.status().backupState?.behindMs).toBe(0)
    const decide = () => node.state.transaction(() => [{ op: 'set', path: 'odd/2', data: 1 }])
    await expect(decide()).rejects.toMatchObject({ code: 'SKERRY_ACTIONS_PAUSED' })
    expect(await ask(node, 'recover', '--resume')).toMatchObject({ code: 0 })
    await decide()
  })

  test('takes the new writes of its node, and keeps its earlier times', async () => {
    const folder = join(await unpack('minutes'), kind)
    const to = join(folder, 'backup')
    const backup = { to, ...(kind === 'encrypted' && { encryptTo: [RECIPIENT] }) }
    const node = await startIn(folder, { ...OPTIONS, backup })
    await expectState(node, join(folder, 'tokens.json'), 'latest')
    await node.state.set('odd/2', 'new')
    await expect.poll(() => node.status().backupState?.behindMs).toBe(0)
    await node.close()

    expect(await dataAt(await expectRestored(folder, 'latest'), 'odd/2')).toBe('new')
    for (const time of ['first', 'second'] as const)
      expect(await dataAt(await expectRestored(folder, time), 'odd/2')).toBeUndefined()
  })
})
