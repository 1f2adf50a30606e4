import { describe, expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { connect } from '../../src/client.ts'
import { createServer, type ServerOptions } from '../../src/index.ts'
import { scratchDir, serve } from '../cli/command.ts'
import { run } from '../cli/in-process.ts'
import { lineTo } from '../client/offline/tablet.ts'
import { releasedBuild, releasedClient } from './builds.ts'
import { expected, RELEASED_FLAGS, releasedDirectory } from './directory.ts'
import { dataAt, listening } from './stored.ts'

const RELEASES = {
  'this version': { createServer, connect },
  '0.9.0': { ...(await releasedBuild('c1dcbf44')), ...(await releasedClient('c1dcbf44')) },
}

const textOf = async (url: string) => (await fetch(url)).text()

test('data stored by release 0.1.0 is read back byte for byte: entries, events, history, members', async () => {
  const node = await serve('--data', await releasedDirectory(), ...RELEASED_FLAGS)
  expect(node.id).toBe('shop-1')
  // Release 0.1.0 exported in the order of hashes.
  const sorted = (text: string) => text.split('\n').toSorted()
  const exported = await textOf(`${node.url}/_skerry/export`)
  expect(sorted(exported)).toEqual(sorted(await expected('.ndjson')))
  expect(await textOf(`${node.url}/_skerry/events`)).toBe(await expected('-events.ndjson'))
  for (const name of ['plan', 'many', 'deleted']) {
    const history = await textOf(`${node.url}/_skerry/history/docs/${name}`)
    expect(`${history}\n`).toBe(await expected(`-history-${name}.json`))
  }
  const members = (text: string) =>
    (JSON.parse(text) as object[]).map((member) => ({ ...member, port: 0, incarnation: 0 }))
  const found = await textOf(`${node.url}/_skerry/cluster/members`)
  expect(members(found)).toEqual(members(await expected('-members.json')))
})

describe.each([
  ['this version', '0.9.0'],
  ['0.9.0', 'this version'],
] as const)('a node of %s', (own, other) => {
  const start = (release: keyof typeof RELEASES, options: ServerOptions = {}) =>
    listening(RELEASES[release].createServer({ memory: true, port: 0, ...options }))

  test(`and its follower of ${other} merge what both wrote during an outage`, async () => {
    const leader = await start(own)
    await leader.state.set('stock/lamp', { left: 10 })
    await leader.state.set('stock/vase', { left: 5 })
    const line = await lineTo(leader)
    const follower = await start(other, { leader: line.url })
    await expect.poll(() => follower.state.keys()).toHaveLength(2)

    line.cut()
    await leader.state.patch('stock/lamp', { price: 7 })
    await leader.state.add('stock/lamp', { left: -1 })
    await leader.state.delete('stock/vase')
    await follower.state.add('stock/lamp', { left: -2 })
    await follower.state.set('sales/Zoë', 1)
    line.heal()
    for (const node of [leader, follower]) {
      await expect.poll(() => dataAt(node, 'stock/lamp')).toEqual({ left: 7, price: 7 })
      await expect.poll(() => node.state.keys()).toEqual(['sales/Zoë', 'stock/lamp'])
      const check = () => run(['status', '--check', '--url', node.url])
      await expect.poll(check).toMatchObject({ code: 0 })
    }
  })

  test(`and its offline client of ${other} merge what both wrote during an outage`, async () => {
    const node = await start(own)
    await node.state.set('stock/lamp', { left: 10 })
    const line = await lineTo(node)
    const options = { WebSocket, offline: 'till', directory: scratchDir(), keep: ['stock/*'] }
    const till = RELEASES[other].connect(line.url, options)
    onTestFinished(async () => void (await till.close()))
    await till.sync.caughtUp()

    line.cut()
    await node.state.patch('stock/lamp', { price: 7 })
    await till.batch([
      { op: 'set', path: 'sales/1', data: 1 },
      { op: 'add', path: 'stock/lamp', data: { left: -2 } },
    ])
    line.heal()
    await expect.poll(() => dataAt(node, 'sales/1')).toBe(1)
    for (const reader of [node.state, till]) {
      const read = async () => (await reader.get('stock/lamp'))?.data
      await expect.poll(read).toEqual({ left: 8, price: 7 })
    }
  })
})
