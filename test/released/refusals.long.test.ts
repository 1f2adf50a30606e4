import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { connect } from '../../src/client.ts'
import { createServer, type Server } from '../../src/index.ts'
import { scratchDir } from '../cli/command.ts'
import { run } from '../cli/in-process.ts'
import { NOWHERE } from '../client/offline/tablet.ts'
import { tokenOf } from '../features/files/scene.ts'
import { tokenFileOf } from '../rules/caller.ts'
import { freePort } from '../support/free-port.ts'
import { releasedBuild, releasedClient } from './builds.ts'
import { dataAt, listening } from './stored.ts'

// A fleet of 0.8.0 is upgraded in the wrong order. Whoever is left behind is refused, and keeps its writes.

const old = { ...(await releasedBuild('abd2df5e')), ...(await releasedClient('abd2df5e')) }

const LAMP = 'stock/lamp'

const summarize = async (node: Server) => ({
  lamp: await dataAt(node, LAMP),
  paths: await node.state.keys(),
})

const listRefusals = (node: Server) =>
  node.status().fleet[0]!.findings!.filter(({ kind }) => kind === 'outdated')

// The last column is what the shop shows. One of 0.8.0 words it by itself.
test.each([
  ['shop', 'office', 'link protocol 2 to 2, this node 1 to 1; upgrade the older one'],
  ['office', 'shop', "node 'office' runs Skerry 0.8.0 or older"],
] as const)(
  'the %s of 0.8.0 is refused by an upgraded %s, and each write counts once after its own upgrade',
  async (late, early, cause) => {
    const port = await freePort()
    const options = {
      office: { id: 'office', data: scratchDir(), port },
      shop: { id: 'shop', data: scratchDir(), port: 0, leader: `http://127.0.0.1:${port}` },
    }
    const nodes = {
      office: await listening(old.createServer(options.office)),
      shop: await listening(old.createServer(options.shop)),
    }
    const upgrade = async (id: keyof typeof nodes) => {
      await nodes[id].close()
      nodes[id] = await listening(createServer(options[id]))
    }
    await nodes.office.state.set(LAMP, { left: 10 })
    await nodes.office.state.set('stock/vase', { left: 5 })
    await expect.poll(() => nodes.shop.state.keys()).toHaveLength(2)

    await upgrade(early)
    await nodes.office.state.delete('stock/vase')
    await nodes.office.state.add(LAMP, { left: 20 })
    await nodes.shop.state.batch([
      { op: 'set', path: 'sales/1', data: {} },
      { op: 'add', path: LAMP, data: { left: -1 } },
    ])
    await expect.poll(() => nodes.shop.status().sync.waiting[0]?.lastError).toContain(cause)
    await expect
      .poll(() => listRefusals(nodes[early]))
      .toMatchObject([{ node: late, urgency: 'now' }])
    expect(listRefusals(nodes[early])[0]!.advice).toMatch(/away.*users who were removed.*withheld/)
    const check = await run(['status', '--check', '--url', nodes[early].url])
    expect(check.code).toBe(1)
    expect(check.stdout.replaceAll(/\s+/g, ' ')).toContain(`${late} runs Skerry 0.8.0 or older`)
    await nodes.shop.state.add(LAMP, { left: -2 })
    expect(await summarize(nodes.office)).toEqual({ lamp: { left: 30 }, paths: [LAMP] })
    expect(await summarize(nodes.shop)).toEqual({
      lamp: { left: 7 },
      paths: ['sales/1', LAMP, 'stock/vase'],
    })

    await upgrade(late)
    for (const node of Object.values(nodes))
      await expect
        .poll(() => summarize(node))
        .toEqual({ lamp: { left: 27 }, paths: ['sales/1', LAMP] })
    expect(listRefusals(nodes[early])).toEqual([])
  },
)

test('a phone of 0.8.0 gets 426 and stays signed in, and its writes count once after its upgrade', async () => {
  const tokenFile = await tokenFileOf({ ada: [{ verbs: ['read', 'write'] }] })
  const nodeOptions = { data: scratchDir(), port: await freePort(), tokenFile }
  const statuses = new Set<number>()
  class Observed extends WebSocket {
    constructor(url: string, protocols?: string[]) {
      super(url, protocols)
      this.on('unexpected-response', (_, { statusCode }) => {
        statuses.add(statusCode!)
        this.terminate()
      })
    }
  }
  const directory = scratchDir()
  const openPhone = (by: typeof connect, url: string) => {
    const options = { offline: 'app', directory, keep: ['stock/*'], token: tokenOf('ada') }
    const client = by(url, { ...options, WebSocket: Observed })
    onTestFinished(async () => void (await client.close()))
    return client
  }

  const before = await listening(old.createServer(nodeOptions))
  await before.state.set(LAMP, { left: 10 })
  let phone = openPhone(old.connect, before.url)
  await phone.sync.caughtUp()
  await phone.close()
  await before.close()
  phone = openPhone(old.connect, NOWHERE)
  await phone.batch([
    { op: 'set', path: 'sales/1', data: {} },
    { op: 'add', path: LAMP, data: { left: -1 } },
  ])
  await phone.close()

  const node = await listening(createServer(nodeOptions))
  // After a socket has failed, the client asks by HTTP whether its token is the cause.
  const answers: number[] = []
  node.app.server.on('request', (_, response) =>
    response.on('finish', () => answers.push(response.statusCode)),
  )
  phone = openPhone(old.connect, node.url)
  const errors = new Set<string | undefined>()
  phone.sync.subscribe(({ lastError }) => errors.add(lastError?.code))
  await expect.poll(() => answers.length).toBeGreaterThan(1)
  await phone.add(LAMP, { left: -2 })
  expect([...statuses, ...new Set(answers)]).toEqual([426, 426])
  expect([...errors].filter(Boolean)).toEqual(['SKERRY_CLIENT_UNREACHED'])
  expect(phone.sync.state).toMatchObject({ online: false, pending: 2, refused: [] })
  expect((await phone.get(LAMP))?.data).toEqual({ left: 7 })
  expect(await summarize(node)).toEqual({ lamp: { left: 10 }, paths: [LAMP] })
  expect(listRefusals(node)).toMatchObject([
    { says: expect.stringMatching(/1 user .*: ada/) as string },
  ])
  expect(await phone.close()).toBe(2)

  for (const start of ['first', 'second']) {
    phone = openPhone(connect, node.url)
    await phone.sync.caughtUp()
    expect(phone.sync.state, start).toMatchObject({ pending: 0, refused: [] })
    expect(await summarize(node), start).toEqual({ lamp: { left: 7 }, paths: ['sales/1', LAMP] })
    await phone.close()
  }
  expect(listRefusals(node)).toEqual([])
})

test('a client of 0.8.0 whose token is not valid gets 426 too, and is not counted', async () => {
  const tokenFile = await tokenFileOf({ ada: [{ verbs: ['read'] }] })
  const node = await listening(createServer({ port: 0, memory: true, tokenFile }))
  const answers: number[] = []
  node.app.server.on('request', (_, response) =>
    response.on('finish', () => answers.push(response.statusCode)),
  )
  const client = old.connect(node.url, { WebSocket, token: tokenOf('eve') })
  onTestFinished(async () => void (await client.close()))
  client.watch(LAMP)
  await expect.poll(() => answers.length).toBeGreaterThan(0)
  expect(answers[0]).toBe(426)
  expect(listRefusals(node)).toEqual([])
})
