import { writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import type { ServerOptions } from '../../../src/index.ts'
import { directory } from '../directory.ts'
import { failure, runningNode } from '../running.ts'

const tokenOf = (name: string) => `${name}-0123456789abcdef`
const everything = ['read', 'write', 'delete']

/** A leader with a secret for its own nodes and a token for a shop, and how nodes of either kind are started. */
async function office(options: ServerOptions = {}) {
  const dir = await directory()
  const shop = {
    ...{ name: 'shop1', token: tokenOf('shop1'), nodes: ['shop1'] },
    rights: [
      { verbs: everything, paths: ['sales/{node}/*'] },
      { verbs: ['admin'], paths: ['link'] },
    ],
  }
  const clerk = { name: 'clerk', token: tokenOf('clerk'), rights: [{ verbs: everything }] }
  await writeFile(`${dir}/tokens.json`, JSON.stringify({ tokens: [shop, clerk] }))
  await writeFile(`${dir}/secret`, 'the secret of the nodes of head office')
  for (const name of ['shop1', 'clerk']) await writeFile(`${dir}/${name}`, tokenOf(name))
  const [secretFile, tokenFile] = [`${dir}/secret`, `${dir}/tokens.json`]
  const keys = ['prices/*', 'sales/shop1/*']
  const server = await runningNode({ id: 'office', secretFile, tokenFile, keys, ...options })
  const follow = (id: string, options: object) =>
    runningNode({ id, leader: server.url, ...options })
  return { dir, server, follow, secretFile }
}

test('a leader accepts both nodes that know its secret and followers with a token, each by its permissions', async () => {
  const { dir, server, follow, secretFile } = await office()
  await server.state.set('prices/1', 199)
  const depot = await follow('depot', { secretFile })
  const shop = await follow('shop1', { peerTokenFile: `${dir}/shop1` })
  await shop.state.set('sales/shop1/1', 2)
  await shop.state.set('prices/1', 1)
  await expect.poll(() => depot.state.get('sales/shop1/1')).toMatchObject({ data: 2 })
  expect(await depot.state.get('prices/1')).toMatchObject({ data: 199 })
  expect(
    server
      .status()
      .sync.links.map(({ peer, keys }) => [peer, keys])
      .sort(),
  ).toEqual([
    ['depot', ['prices/*', 'sales/shop1/*']],
    ['shop1', ['sales/shop1/*']],
  ])
})

test('a link is refused for a token without the link permission, and for a node with neither token nor secret', async () => {
  const { dir, server, follow } = await office()
  const clerk = await follow('clerk', { peerTokenFile: `${dir}/clerk` })
  const stranger = await follow('stranger', {})
  for (const { status } of [clerk, stranger].map((node) => ({
    status: () => node.status().sync,
  }))) {
    await expect.poll(() => status().waiting[0]?.lastError ?? '').not.toBe('')
  }
  expect(server.status().sync.peers).toEqual([])
})

test('the pivot protocol accepts tokens as well as signatures, and enforces their permissions', async () => {
  const { server } = await office()
  await server.state.set('prices/1', 199)
  await server.state.set('sales/shop1/1', 2)
  const get = async (path: string, name?: string) => {
    const authorization = name === undefined ? '' : `Bearer ${tokenOf(name)}`
    return fetch(`${server.url}/_pivot/${path}`, { headers: { authorization } })
  }
  expect((await get('pivot/sales/shop1/*', 'shop1')).status).toBe(200)
  expect(await failure(await get('pivot/prices/*', 'shop1'))).toEqual({
    ...{ status: 403, code: 'SKERRY_FORBIDDEN' },
  })
  expect((await get('pivot/prices/*')).status).toBe(401)
  // Which node it is, is for those who may see how it is.
  expect(await (await get('version', 'shop1')).json()).toMatchObject({ skerry: { link: true } })
  expect(await (await get('version', 'shop1')).text()).not.toContain('office')
})

test('Go nodes at listed addresses need no token or signature, and can use only the pivot protocol', async () => {
  const { server, follow } = await office({ allowUnsigned: ['127.0.0.0/8'] })
  await server.state.set('prices/1', 199)
  expect((await fetch(`${server.url}/_pivot/pivot/prices/*`)).status).toBe(200)
  expect((await fetch(`${server.url}/prices/*`)).status).toBe(401)
  const stranger = await follow('stranger', {})
  await expect.poll(() => stranger.status().sync.waiting[0]?.lastError ?? '').not.toBe('')
  expect(server.status().sync.peers).toEqual([])
})
