import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { ServerOptions } from '../../../src/index.ts'
import type { Logger } from '../../../src/server/log.ts'
import { directory } from '../directory.ts'
import { failure, runningNode, sharedNode } from '../running.ts'

/** A file with a secret that nodes share. */
async function sealed(): Promise<Pick<ServerOptions, 'secretFile'>> {
  const secretFile = join(await directory(), 'secret')
  await writeFile(secretFile, 's'.repeat(32))
  return { secretFile }
}

function listening(): { lines: string[]; logger: Logger } {
  const lines: string[] = []
  const log = (_fields: object, message: string): void => void lines.push(message)
  return { lines, logger: { info: log, warn: log, error: log } }
}

const say = (url: string, body: object): Promise<Response> =>
  fetch(`${url}/_skerry/leader`, { method: 'POST', body: JSON.stringify(body) })

test("both sides log a leader's announced move, and its withdrawal", async () => {
  const secret = await sealed()
  const [above, below] = [listening(), listening()]
  const office = await runningNode({ ...secret, id: 'office', logger: above.logger })
  const shop = { ...secret, id: 'shop', leader: office.url, logger: below.logger }
  await runningNode(shop)
  await expect.poll(() => above.lines).toEqual(['linked'])
  expect((await say(office.url, { movesTo: 'http://127.0.0.1:1' })).status).toBe(200)
  await expect.poll(() => above.lines.length).toBe(2)
  expect((await say(office.url, { movesTo: null })).status).toBe(200)
  await expect.poll(() => above.lines.length).toBe(3)
  const known = 'the node knows where this leader will be'
  expect(above.lines).toEqual(['linked', known, known])
  expect(below.lines).toEqual(['linked', 'the leader will move', 'the leader stays where it is'])
})

const emptyNode = sharedNode()

test.each<[object, string]>([
  [{}, 'SKERRY_REQUEST_INVALID'],
  [{ node: 'office2' }, 'SKERRY_REQUEST_INVALID'],
  [{ movesTo: 'http://a', addresses: ['http://a'] }, 'SKERRY_REQUEST_INVALID'],
  [{ movesTo: 7 }, 'SKERRY_REQUEST_INVALID'],
  [{ movesTo: 'ftp://a' }, 'SKERRY_OPTION_INVALID'],
  [{ movesTo: 'http://a', node: 'no id' }, 'SKERRY_OPTION_INVALID'],
  [{ addresses: 'http://a' }, 'SKERRY_REQUEST_INVALID'],
  [{ addresses: ['http://a'] }, 'SKERRY_LEADER_MISSING'],
])('%j changes no address: %s', async (body, code) => {
  const node = emptyNode()
  expect((await failure(await say(node.url, body))).code).toBe(code)
  expect(node.status().sync.relocation).toBeUndefined()
})
