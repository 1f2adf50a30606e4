import { writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import type { Permission } from '../../../src/server/tokens/permissions.ts'
import { directory } from '../directory.ts'
import { failure, runningNode } from '../running.ts'

const FORBIDDEN = { status: 403, code: 'SKERRY_FORBIDDEN' }

const TOKENS = {
  scraper: [{ verbs: ['monitor'] }],
  caretaker: [{ verbs: ['admin'] }],
  operator: [{ verbs: ['read', 'write', 'delete', 'admin'] }],
  shop: [{ verbs: ['read', 'write', 'admin'], paths: ['shop1/*'] }],
} as const satisfies Record<string, readonly Permission[]>

type Name = keyof typeof TOKENS

const tokenOf = (name: string) => `${name}-0123456789abcdef`

async function start() {
  const tokens = Object.entries(TOKENS).map(([name, permissions]) => {
    return { name, token: tokenOf(name), rights: permissions }
  })
  const tokenFile = `${await directory()}/tokens.json`
  await writeFile(tokenFile, JSON.stringify({ tokens }))
  const warned: string[] = []
  const logger = {
    info: () => undefined,
    error: () => undefined,
    warn: (_fields: object, message: string) => void warned.push(message),
  }
  const server = await runningNode({ tokenFile, logger })
  for (const path of ['shop1/a', 'shop2/a']) await server.state.text.set(path, '1')
  const ask = (name: Name, method: string, path: string, body?: string) => {
    const headers = { authorization: `Bearer ${tokenOf(name)}` }
    return fetch(`${server.url}/${path}`, { method, headers, ...(body && { body }) })
  }
  return { server, ask, warned }
}

const line = (path: string) => `{"path":"${path}","created":2000000000000000,"updated":0,"data":7}`

test('a token for metrics neither reads nor overwrites data by export, backup and import', async () => {
  const { server, ask } = await start()
  for (const name of ['scraper', 'caretaker'] as const) {
    expect((await ask(name, 'GET', 'metrics')).status).toBe(200)
    expect((await ask(name, 'GET', '_skerry/status')).status).toBe(200)
    for (const path of ['_skerry/export', '_skerry/export?key=shop1/*', '_skerry/backup']) {
      expect(await failure(await ask(name, 'GET', path))).toEqual(FORBIDDEN)
    }
    const posted = await ask(name, 'POST', '_skerry/import', line('new'))
    expect(await failure(posted)).toEqual(FORBIDDEN)
    expect(await server.store.read('new')).toBeUndefined()
  }
  expect(await failure(await ask('scraper', 'GET', '_skerry/withheld'))).toEqual(FORBIDDEN)
  expect((await ask('caretaker', 'GET', '_skerry/withheld')).status).toBe(200)
})

test('an operator with read and write permissions on some paths can export and import those paths', async () => {
  const { server, ask } = await start()
  const exported = await ask('shop', 'GET', '_skerry/export?key=shop1/*')
  expect(await exported.text()).toMatch(/^\{"path":"shop1\/a".*\n$/)
  expect(await failure(await ask('shop', 'GET', '_skerry/export'))).toEqual(FORBIDDEN)
  expect(await failure(await ask('shop', 'GET', '_skerry/backup'))).toEqual(FORBIDDEN)
  const into = '_skerry/import?key=shop1/*'
  expect((await ask('shop', 'POST', into, line('shop1/b'))).status).toBe(200)
  expect((await server.store.read('shop1/b'))?.data).toBe('7')
  const beyond = '_skerry/import?key=shop1/*&key=shop2/*'
  expect(await failure(await ask('shop', 'POST', beyond, line('shop2/b')))).toEqual(FORBIDDEN)
  expect((await ask('operator', 'GET', '_skerry/export')).status).toBe(200)
  expect((await ask('operator', 'GET', '_skerry/backup')).status).toBe(200)
})

test('the log lists each admin token that lacks the permissions to export or import data', async () => {
  const { warned } = await start()
  expect(warned).toHaveLength(1)
  expect(warned[0]).toMatch(/'caretaker'.*'read' and 'write'/)
})
