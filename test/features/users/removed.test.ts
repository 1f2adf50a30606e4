import { describe, expect, test } from 'vitest'
import type { Server } from '../../../src/index.ts'
import { postgresStore } from '../../../src/postgres.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { runningNode } from '../../server/running.ts'
import { leaseMs, newName, timeoutMs, withPostgres } from '../postgres/scene.ts'
import { account, admitted, linkToken, officeWith, shopOf, tokenFileWith } from './fleet.ts'
import { managedOffice } from './managed.ts'

const NAMES = ['ada', 'sam']
const ada = await account('ada')
const sam = await account('sam')

const listFindings = (node: Server) => node.status().fleet[0]!.findings ?? []

/** Starts a node with each list of users in turn, on one directory. Resolves to the last node. */
async function restartWith(...lists: (typeof ada)[][]) {
  const { path, change } = await tokenFileWith({})
  const options = { memory: false, data: scratchDir(), tokenFile: path }
  let node: Server | undefined
  for (const people of lists) {
    await node?.close()
    await change({ people })
    node = await runningNode(options)
  }
  return { node: node!, path }
}

test('an old token file does not readmit a removed user, until they are unlocked', async () => {
  const { node, path } = await restartWith([ada, sam], [ada], [ada, sam], [ada, sam])
  expect(await admitted(node, NAMES)).toEqual(['ada'])
  expect(listFindings(node)).toMatchObject([
    { kind: 'people', urgency: 'now', says: expect.stringContaining('refuses sam') as string },
  ])
  await run(['person', 'unlock', 'sam', '--token-file', path])
  await expect.poll(() => listFindings(node)).toEqual([])
  expect(await admitted(node, NAMES)).toEqual(NAMES)
})

test('nor does a file from before their last change of password', async () => {
  const { node } = await restartWith([ada, sam], [ada, await account('sam')], [ada], [ada, sam])
  expect(await admitted(node, NAMES)).toEqual(['ada'])
})

test('a new password readmits them', async () => {
  const { node } = await restartWith([ada, sam], [ada], [ada, sam], [ada, await account('sam')])
  expect(await admitted(node, NAMES)).toEqual(NAMES)
  expect(listFindings(node)).toEqual([])
})

test('an old file does not remove those who were added after it', async () => {
  const zoe = await account('zoe')
  const { node } = await restartWith([ada, sam], [ada, zoe], [ada, sam], [ada, zoe])
  expect(await admitted(node, [...NAMES, 'zoe'])).toEqual(['ada', 'zoe'])
})

test('one command readmits all whom a wrong file has removed', async () => {
  const { node, path } = await restartWith([ada, sam], [], [ada, sam])
  const unlock = (...words: string[]) => run(['person', 'unlock', ...words, '--token-file', path])
  for (const words of [[], ['ada', '--all']])
    expect((await unlock(...words)).stderr).toContain('either a name or --all')
  expect(await admitted(node, NAMES)).toEqual([])
  await unlock('--all')
  await expect.poll(() => listFindings(node)).toEqual([])
  expect(await admitted(node, NAMES)).toEqual(NAMES)
})

test('the Users page shows a refused user as locked, and unlocks them', async () => {
  const { office, change, api } = await managedOffice([ada, sam])
  await change({ people: [ada] })
  await expect.poll(() => office.status().people!.count).toBe(1)
  await change({ people: [ada, sam] })
  await expect.poll(() => listFindings(office)).toHaveLength(1)
  expect((await api.list()).people.map(({ locked }) => locked)).toEqual([false, true])
  await api.call('POST', 'people/sam/unlock', {})
  expect(await admitted(office, NAMES)).toEqual(NAMES)
})

describe('on PostgreSQL', () => {
  const database = withPostgres()
  test('a server with an earlier file removes nobody, and learns who has been removed', async () => {
    const name = newName()
    const start = (tokenFile: string) => {
      const store = postgresStore(database.url, { name, leaseMs, timeoutMs })
      return runningNode({ memory: false, store, tokenFile })
    }
    const newer = await tokenFileWith({ people: [ada, sam] })
    const earlier = await tokenFileWith({ people: [ada] })
    await start(newer.path)
    const second = await start(earlier.path)
    await earlier.change({ people: [ada, sam] })
    await expect.poll(() => admitted(second, NAMES)).toEqual(NAMES)
    await newer.change({ people: [sam] })
    await expect.poll(() => admitted(second, NAMES)).toEqual(['sam'])
  })
})

test('a running node keeps them out of its followers too', async () => {
  const people = await Promise.all(NAMES.map((name) => account(name, '**')))
  const { office, change } = await officeWith({ people, tokens: [linkToken('shop', 'north')] })
  const { shop } = await shopOf(office, 'shop')
  await change({ people: people.slice(0, 1) })
  await expect.poll(() => shop.status().people!.count).toBe(1)
  await change({ people: [...people, await account('zoe', '**')] })
  await expect.poll(() => shop.status().people!.count).toBe(2)
  expect(await admitted(shop, [...NAMES, 'zoe'])).toEqual(['ada', 'zoe'])
})
