import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { storeSuite } from '../../../src/testing.ts'
import { overwritesAcrossRestart } from '../../store/overwrite-log-scene.ts'
import { withheldByCopyOf } from '../../store/purge-log-scene.ts'
import { RedisServer, whyNoRedis } from '../../support/redis-server.ts'
import { redisPlace } from './place.ts'

let server: RedisServer

beforeAll(async () => {
  if (whyNoRedis() === undefined) server = await RedisServer.start()
})
beforeEach((context) => {
  const why = whyNoRedis()
  if (why) context.skip(why)
})
afterAll(() => server?.stop())

describe('the store on Redis', () => storeSuite({ test, place: () => redisPlace(server.url) }))

test('the overwrite log is kept in Redis', async () => {
  expect(await overwritesAcrossRestart(await redisPlace(server.url))).toEqual(['a', 'a'])
})

test('the purge log is kept in Redis', async () => {
  expect(await withheldByCopyOf(await redisPlace(server.url))).toEqual(['deleted'])
})
