import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { type Access, createServer } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'

const tokenFor = (name: string) => `${name}-0123456789abcdef`

async function createNode() {
  const tokenFile = join(scratchDir(), 'tokens.json')
  const tokens = [
    { name: 'till', token: tokenFor('till'), rights: [{ verbs: ['read'], paths: ['sales/*'] }] },
    { name: 'root', token: tokenFor('root'), rights: [{ verbs: ['admin', 'read', 'write'] }] },
  ]
  const anonymous = [{ verbs: ['read'], paths: ['news/*'] }]
  writeFileSync(tokenFile, JSON.stringify({ tokens, anonymous }))
  const node = await createServer({ memory: true, port: 0, tokenFile })
  onTestFinished(() => node.close())
  return node
}

test.each<[object, number[]]>([
  [{}, [401, 403, 200]],
  [{ access: [['read', 'sales/*']] }, [401, 200, 200]],
  [{ access: 'identity' }, [401, 200, 200]],
  [{ open: true }, [200, 200, 200]],
])('a route with %j answers a visitor, a user and an operator by %j', async (config, expected) => {
  const node = await createNode()
  node.app.get('/_mine', { config }, async () => 'salaries')
  node.use({ name: 'own', routes: (app) => void app.get('/_own', { config }, async () => 'wages') })
  const callers = ['till', 'root'].map((name) => ({ authorization: `Bearer ${tokenFor(name)}` }))
  for (const url of ['/_mine', '/_own']) {
    const asked = [{}, ...callers].map((headers) => node.app.inject({ url, headers }))
    expect((await Promise.all(asked)).map(({ statusCode }) => statusCode)).toEqual(expected)
  }
})

test.each([
  [{}, 200],
  [{ static: true }, 401],
])("'identity' on a node without tokens and with %j answers %i", async (options, expected) => {
  const node = await createServer({ memory: true, port: 0, ...options })
  onTestFinished(() => node.close())
  node.app.get('/_mine', { config: { access: 'identity' } }, async () => 'salaries')
  expect((await node.app.inject('/_mine')).statusCode).toBe(expected)
})

test("the refusal by a program's route without access names that cause", async () => {
  const { app } = await createNode()
  app.get('/_mine', async () => 'salaries')
  const headers = { authorization: `Bearer ${tokenFor('till')}` }
  expect((await app.inject({ url: '/_mine', headers })).body).toContain('without config.access')
  expect((await app.inject({ url: '/_mine' })).body).toContain('without config.access')
  expect((await app.inject({ url: '/_skerry/webhooks', headers })).body).toContain('use a token')
})

test('a route whose access is an unknown word is refused', async () => {
  const { app } = await createNode()
  const config = { access: 'admin' as Access }
  expect(() => app.get('/_mine', { config }, async () => 'salaries')).toThrow('config.access')
})
