import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { nodeOptions } from '../../src/cli/serve/service.ts'
import { resolveSettings } from '../../src/cli/settings.ts'
import type { Server } from '../../src/index.ts'
import { runningNode } from '../server/running.ts'
import { read, root } from './sources.ts'

const tokenOf = (name: string) => `${name}-0123456789abcdef`

/** Starts what a page tells to start, as its files have it, on loopback instead of the names in them. */
function followed() {
  const dir = mkdtempSync(join(tmpdir(), 'skerry-shops-'))
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
  const sample = read('deploy/shops/office-tokens.json')
  const tokens = sample.replaceAll(
    /"name": "([\w-]+)",\s+"token": "<openssl rand -hex 32>"/g,
    (_, name: string) => `"name": "${name}", "token": "${tokenOf(name)}"`,
  )
  writeFileSync(join(dir, 'office-tokens.json'), tokens)
  for (const name of ['shop-1', 'shop-2', 'website']) {
    writeFileSync(join(dir, `${name}.token`), tokenOf(name))
  }
  return async (page: string, name: string, leader?: Server) => {
    expect(read(page)).toContain(`/deploy/shops/${name}.json)`)
    const settings = resolveSettings({ config: join(root, `deploy/shops/${name}.json`) }, {})
    const { tokenFile, peerTokenFile } = settings
    const options = nodeOptions({
      ...settings,
      ...(tokenFile && { tokenFile: join(dir, tokenFile) }),
      ...(peerTokenFile && { peerTokenFile: join(dir, peerTokenFile) }),
      ...(leader && { leader: [leader.url] }),
    })
    return runningNode({ ...options, data: undefined, memory: true, port: 0 })
  }
}

const statusOf = async (server: Server, path: string, init: RequestInit = {}, name?: string) => {
  const headers = { ...init.headers, ...(name && { authorization: `Bearer ${tokenOf(name)}` }) }
  return (await fetch(`${server.url}/${path}`, { ...init, headers })).status
}
const post = { method: 'POST', body: '1' }

test('docs/operate/shops.md: a shop gets prices, hands in its own sales, and does nothing else', async () => {
  const start = followed()
  const office = await start('docs/operate/shops.md', 'office')
  const shop = await start('docs/operate/shops.md', 'shop-1', office)
  for (const path of ['prices/tea', 'wages/ada', 'sales/shop-2/1']) {
    expect(await statusOf(office, path, post, 'operator')).toBe(200)
  }
  expect(await statusOf(shop, 'sales/shop-1/1', post)).toBe(200)
  expect(await statusOf(shop, 'wages/eve', post)).toBe(200)
  await expect.poll(() => office.state.get('sales/shop-1/1')).toMatchObject({ data: 1 })
  await expect.poll(() => shop.state.get('prices/tea')).toMatchObject({ data: 1 })
  expect(await statusOf(shop, 'prices/tea', post)).toBe(403)
  const paths = async ({ store }: Server) => (await store.list('**')).entries.map((one) => one.path)
  expect((await paths(shop)).sort()).toEqual(['prices/tea', 'sales/shop-1/1', 'wages/eve'])
  expect(await paths(office)).not.toContain('wages/eve')
  // The table of the page, asked directly.
  for (const [path, way, allowed] of [
    ['prices/tea', {}, 'shop-1 shop-2 operator'],
    ['prices/tea', post, 'operator'],
    ['sales/shop-1/1', {}, 'shop-1 operator'],
    ['sales/shop-2/1', post, 'shop-2 operator'],
    ['wages/ada', {}, 'operator'],
  ] as const) {
    for (const name of ['shop-1', 'shop-2', 'operator', undefined]) {
      const expected = name === undefined ? 401 : allowed.split(' ').includes(name) ? 200 : 403
      expect(await statusOf(office, path, way, name), `${name} ${path}`).toBe(expected)
    }
  }
})

test('docs/operate/node-tokens.md: everybody reads what is public, and nobody does more', async () => {
  const start = followed()
  const office = await start('docs/operate/shops.md', 'office')
  const website = await start('docs/operate/node-tokens.md', 'website', office)
  await office.state.set('public/news', 'open on Sunday')
  await office.state.set('prices/tea', 199)
  await expect.poll(() => statusOf(website, 'public/news')).toBe(200)
  const headers = { origin: 'https://www.example' }
  const answer = await fetch(`${website.url}/public/*`, { headers })
  expect(await answer.json()).toMatchObject([{ data: 'open on Sunday' }])
  expect(answer.headers.get('access-control-allow-origin')).toBe(headers.origin)
  for (const path of ['prices/tea', 'metrics', '_skerry/status', '_skerry/export']) {
    expect(await statusOf(website, path), path).toBe(403)
  }
  expect(await statusOf(website, 'public/news', post)).toBe(403)
  expect(await statusOf(website, 'public/news', { method: 'DELETE' })).toBe(403)
  const link = new WebSocket(`${website.url.replace('http', 'ws')}/_skerry/link`)
  const refused = new Promise((resolve) => link.once('error', ({ message }) => resolve(message)))
  expect(await refused).toContain('403')
})

test('the files do not start a node before their tokens are replaced', async () => {
  const tokenFile = join(root, 'deploy/shops/office-tokens.json')
  await expect(runningNode({ tokenFile })).rejects.toThrow(
    /token \(of .operator.\) may have only letters/,
  )
})
