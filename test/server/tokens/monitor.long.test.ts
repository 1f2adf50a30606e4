import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import type { Server } from '../../../src/index.ts'
import { redactedStatus } from '../../../src/server/access/redaction.ts'
import { Holder } from '../../../src/server/tokens/permissions.ts'
import { directory } from '../directory.ts'
import { runningNode } from '../running.ts'

/** Occurs in each path and value of the test, and in no option. */
const SECRET = 'confidential'
const PATH = `box/${SECRET}`

const tokenOf = (name: string) => `${name}-0123456789abcdef`
const headersOf = (name: string) => ({ authorization: `Bearer ${tokenOf(name)}` })

const RIGHTS = {
  boss: [{ verbs: ['read', 'write', 'delete', 'admin'] }],
  scraper: [{ verbs: ['monitor'] }],
  neighbour: [{ verbs: ['monitor'] }, { verbs: ['read'], paths: ['other/*'] }],
}

/**
 * Starts a node with a conflict, a duplicate, a negative count, a rollout, a watch, and unshared and refused writes.
 */
async function troubledNode(): Promise<Server> {
  const dir = await directory()
  const tokens = Object.entries(RIGHTS).map(([name, rights]) => ({
    ...{ name, rights, token: tokenOf(name) },
  }))
  await writeFile(`${dir}/tokens.json`, JSON.stringify({ tokens }))
  await writeFile(`${dir}/token`, tokenOf('boss'))
  const start = (id: string, leader?: Server) =>
    runningNode({
      ...{ id, memory: false, data: `${dir}/${id}`, keys: ['box/*'], history: { 'box/*': 2 } },
      ...{ tokenFile: `${dir}/tokens.json`, unique: { 'box/*': ['code'] } },
      ...(leader && { leader: leader.url, peerTokenFile: `${dir}/token` }),
    })
  const first = await start('office')
  const second = await start('shop', first)
  await second.state.set(PATH, 0)
  await expect.poll(() => first.state.get(PATH)).not.toBe(null)
  for (const node of [first, second]) {
    await expect.poll(() => node.status().sync.links.map((link) => link.unrepaired)).toEqual([[]])
  }
  await second.close()
  await first.close()
  for (const id of ['office', 'shop']) {
    const alone = await start(id)
    await alone.state.set(PATH, { version: `${SECRET} of ${id}` })
    await alone.state.set(`${PATH}-${id}`, { code: SECRET })
    await alone.close()
  }
  const office = await start('office')
  const shop = await start('shop', office)
  await shop.applied(PATH, { error: SECRET })
  await office.state.set(`${SECRET}/draft`, {})
  await office.state.text.patch(`${SECRET}/draft`, `{"${SECRET}":-1}`, { form: 'add' })
  const live = `${office.url.replace('http', 'ws')}/_skerry/live?protocol=2`
  const socket = new WebSocket(live, { headers: headersOf('boss') })
  onTestFinished(() => socket.terminate())
  await once(socket, 'message')
  socket.send(JSON.stringify({ id: 1, op: 'watch', path: PATH }))
  socket.send(JSON.stringify({ id: 2, op: 'ping', data: { count: 1, path: PATH, code: 'NO' } }))
  return office
}

/** Lists each GET route of the OpenAPI document, and each page of `/?api=`. */
async function routesOf({ url }: Server): Promise<string[]> {
  const { paths } = (await (await fetch(`${url}/openapi.json`)).json()) as {
    paths: Record<string, object>
  }
  const routes = Object.keys(paths).filter((route) => 'get' in paths[route]!)
  const refusal = await fetch(`${url}/?api=`, { headers: headersOf('boss') })
  const pages = /is one of ([\w, ]+)/.exec(await refusal.text())![1]!.split(', ')
  return [
    ...routes.map((route) => route.replace(/\{.*?\}/g, PATH)),
    ...pages.map((page) => `/?api=${page}&node=shop&path=${PATH}`),
    '/pivot/status',
  ]
}

test('the permission monitor shows no path or value on any route', async () => {
  const node = await troubledNode()
  const read = (route: string, name: string) =>
    fetch(node.url + route, { headers: headersOf(name) })
  const revealing = async () => {
    const status = (await (await read('/_skerry/status', 'boss')).json()) as object
    return Object.entries(status).flatMap(([member, value]) =>
      JSON.stringify(value).includes(SECRET) ? member : [],
    )
  }
  await expect
    .poll(revealing)
    .toEqual(['refusedWrites', 'fleet', 'overruled', 'belowZero', 'unshared', 'indexes'])
  for (const route of ['/metrics', '/_skerry/rollout', '/?api=state', '/?api=journal']) {
    await expect.poll(async () => (await read(route, 'boss')).text()).toContain(SECRET)
  }
  const routes = await routesOf(node)
  for (const name of ['scraper', 'neighbour']) {
    const answered: string[] = []
    for (const route of routes) {
      const answer = await read(route, name)
      const text = await answer.text()
      if (answer.ok) answered.push(route)
      // A refusal repeats the path of the request.
      const shown = answer.ok || !route.includes(PATH) ? text : text.replaceAll(PATH, '')
      expect.soft(shown, `${name}: ${route}`).not.toContain(SECRET)
    }
    expect(answered).toEqual(expect.arrayContaining(['/_skerry/status', '/metrics']))
  }
  expect(await (await read('/_skerry/status', 'scraper')).json()).toMatchObject({
    indexes: [{ duplicateCount: 1, duplicates: [{ paths: ['(hidden)', '(hidden)'] }] }],
    overruled: [{ path: '(hidden)' }],
    refusedWrites: { count: 1 },
  })
  expect(await (await read('/metrics', 'scraper')).text()).toContain(
    'skerry_rollout_nodes{path="(hidden 1)",state="waiting"}',
  )
})

test('damaged entries, and entries that a link holds back, are shown only to their readers', () => {
  const reader = new Holder('shop', [{ verbs: ['read'], paths: ['own/*'] }])
  const status = (path: string, why: string) => ({
    damaged: ['own/a', path],
    unaccepted: { count: 2, named: [path, 'own/a'] },
    refused: { count: 2, named: [{ path, why }] },
  })
  expect(redactedStatus(status(PATH, SECRET), reader)).toEqual(status('(hidden)', '(hidden)'))
})
