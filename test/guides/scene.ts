import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { Action } from '../../src/client.ts'
import type { Server } from '../../src/index.ts'
import { withPostgres } from '../features/postgres/scene.ts'
import { RedisServer, whyNoRedis } from '../support/redis-server.ts'
import { runningNode } from '../server/running.ts'
import type { Block } from './blocks.ts'
import { project } from './guide.ts'

/** What a block of the manual takes for granted. */
export interface Scene {
  /** A folder where Skerry is installed. */
  readonly dir: string
  /** The node that the manual has on port 8800. */
  readonly node: Server
  /** The block, with the addresses of this scene. */
  readonly code: string
}

/** So long that a busy machine fails no put. */
export const PATIENT = { putTimeoutMs: 60_000, replicaTimeoutMs: 60_000 }

/** The action of the README's example. */
export const claim: Action<{ task: string }> = {
  async run(read, { task }, { refuse }) {
    const found = (await read.get<{ owner?: string }>(`tasks/${task}`)) ?? refuse('no such task')
    if (found.data.owner) refuse('somebody was faster')
    return [{ op: 'patch', path: found.path, data: { owner: 'ada' } }]
  },
}

/** The schema that refuses the form of the page on filters. */
const TASK = {
  type: 'object',
  properties: { helpers: { type: 'array', items: { type: 'string' } } },
  required: ['title'],
}

/** Makes a test of each block, with a real PostgreSQL or Redis if it names one. */
export function testBlocks(blocks: Block[], run: (scene: Scene) => Promise<void>): void {
  const titled = blocks.map(({ place, code }, n) => [`${place} (${n + 1})`, code] as const)
  const onPostgres = titled.filter(([, code]) => code.includes('postgres://'))
  for (const [title, code] of titled.filter((row) => !onPostgres.includes(row))) {
    test(title, async (context) => {
      if (!code.includes('redis://')) return run(await sceneOf(code))
      const why = whyNoRedis()
      if (why) context.skip(why)
      const redis = await RedisServer.start()
      onTestFinished(() => redis.stop())
      await run(await sceneOf(code, redis.url))
    })
  }
  describe('on PostgreSQL', () => {
    const database = withPostgres()
    test.each(onPostgres)('%s', async (_, code) => run(await sceneOf(code, database.url)))
  })
}

async function sceneOf(printed: string, database = ''): Promise<Scene> {
  const dir = project()
  const hasCluster = /cluster|events/.test(printed)
  const node = await runningNode({
    ...{ id: 'node-1', history: { 'tasks/*': 10 } },
    ...(printed.includes(', claim, ') && { actions: { 'claim/*': claim } }),
    ...(printed.includes('error.issues') && { filters: { 'tasks/*': { schema: TASK } } }),
    ...(hasCluster
      ? { events: { ...PATIENT, closeGraceMs: 120_000 } }
      : { memory: false, data: join(dir, 'node') }),
  })
  if (hasCluster) await node.joined()
  const second = printed.includes(':8801') ? await runningNode() : node
  const ours = [node.url, second.url, database]
  const code = printed
    .replaceAll(/(--port |SKERRY_PORT=)880\d/g, (_, flag: string) => `${flag}0`)
    .replaceAll(/localhost:8800|https:\/\/office\.example\.com/g, node.url)
    .replaceAll(/\b880[01]\b/g, (port) => new URL(ours[Number(port) - 8800]!).port)
    .replaceAll(/(postgres|redis):\/\/[^\s']+/g, database)
    .replaceAll(/ \/(?=backup|var)/g, ' ./')
  const addresses = code.match(/\w+:\/\/[^\s']+/g) ?? []
  const foreign = addresses.filter((each) => !ours.some((own) => own && each.startsWith(own)))
  expect(foreign, 'addresses that the test has not set up').toEqual([])
  return { dir, node, code }
}
