import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Gauge } from '@prometheus-io/client'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createServer, type Feature, type ServerOptions } from '../../src/index.ts'
import { scratchDir } from '../cli/command.ts'

async function nodeWith(features: Feature[], options: ServerOptions = { memory: true }) {
  const node = await createServer({ port: 0, ...options })
  onTestFinished(() => node.close())
  for (const feature of features) node.use(feature)
  await node.listen()
  return node
}

test('a feature shows in status, metrics and the description of routes', async () => {
  const { url } = await nodeWith([
    {
      name: 'printer',
      setup: ({ metrics }) =>
        new Gauge({ name: 'paper', help: 'Left.', registers: [metrics] }).set(7),
      routes: (app, { id }) => void app.get('/_printer', async () => id),
      operations: {
        'GET /_printer': { summary: 'Names its node.', answers: { 200: 'text/plain' } },
      },
      status: () => ({ paper: 7 }),
    },
  ])
  const text = async (path: string) => (await fetch(url + path)).text()
  expect(JSON.parse(await text('/_skerry/status'))).toMatchObject({
    id: await text('/_printer'),
    printer: { paper: 7 },
  })
  expect(await text('/metrics')).toContain('\npaper 7')
  expect(await text('/openapi.json')).toContain('Names its node.')
})

test('routes of a feature are for operators, unless they name other permissions', async () => {
  const tokenFile = join(scratchDir(), 'tokens.json')
  const token = 'till-0123456789abcdef'
  const tokens = [{ name: 'till', token, rights: [{ verbs: ['read'], paths: ['sales/*'] }] }]
  writeFileSync(tokenFile, JSON.stringify({ tokens }))
  const routes: Feature['routes'] = (app) => {
    app.get('/_plain', async () => 1)
    for (const key of ['sales', 'wages']) {
      app.get(`/_${key}`, { config: { access: [['read', `${key}/*`]] } }, async () => 1)
    }
  }
  const { url } = await nodeWith([{ name: 'mine', routes }], { memory: true, tokenFile })
  const headers = { authorization: `Bearer ${token}` }
  const asked = ['_plain', '_sales', '_wages'].map((path) => fetch(`${url}/${path}`, { headers }))
  expect((await Promise.all(asked)).map(({ status }) => status)).toEqual([403, 200, 403])
})

test('features stop in reverse order with the store open, also after one that fails or hangs', async () => {
  const steps: string[] = []
  const noting = (name: string, stop: () => unknown): Feature => ({
    name,
    start: () => steps.push(`start ${name}`),
    leave: () => steps.push(`leave ${name}`),
    stop: () => steps.push(`stop ${name}`) && stop(),
  })
  const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() }
  const data = scratchDir()
  const features: Feature[] = [
    noting('a', () => node.state.set('last', 1)),
    noting('b', () => Promise.reject(new Error('jam'))),
    noting('c', () => new Promise(() => undefined)),
  ]
  const node = await nodeWith(features, { data, logger })
  await node.close()
  expect(steps.join()).toBe('start a,start b,start c,leave c,leave b,leave a,stop c,stop b,stop a')
  expect(logger.error.mock.calls).toMatchObject([[{ feature: 'b' }, expect.any(String)]])
  expect(await (await nodeWith([], { data })).state.get('last')).toMatchObject({ data: 1 })
})

test('a feature may have the name of a built-in one without a status, and members of its own', async () => {
  const own = { refused: 0, damage: 'none', statusFields: ['paper'] }
  const { url } = await nodeWith([{ name: 'backup', status: () => 'nightly', ...own }])
  expect((await fetch(`${url}/nothing`)).status).toBe(404)
  expect(await (await fetch(`${url}/_skerry/status`)).json()).toMatchObject({ backup: 'nightly' })
})

test('a feature is refused under a name that is taken, and after the start', async () => {
  for (const names of [['sync'], ['cluster'], [''], ['mine', 'mine']]) {
    await expect(nodeWith(names.map((name) => ({ name })))).rejects.toThrow(/give it a name/)
  }
  const node = await nodeWith([])
  expect(() => node.use({ name: 'late' })).toThrow(/before listen/)
})
