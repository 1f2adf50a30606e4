import { expect, test } from 'vitest'
import { OriginPolicy } from '../../../src/server/access/origin.ts'
import {
  signature,
  SIGNATURE_WINDOW_MS,
  SignatureCheck,
} from '../../../src/server/trust/signature.ts'
import { readSecrets } from '../../../src/sync/trust/secrets.ts'
import { Caller, tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../running.ts'
import { withhold } from '../withheld.ts'

// Checks of access at both of their edges, and at their second use.

test.each([
  ['https://shop.example', true],
  ['https://myshop.example', false],
  ['https://my.shop.example', false],
  ['https://shop.example.org', false],
  ['https://shop.example:8443', false],
  ['null', false],
])('an origin must match in its full host name and port: %s', (origin, isPermitted) => {
  expect(new OriginPolicy([]).permits(origin, 'shop.example')).toBe(isPermitted)
  expect(new OriginPolicy(['https://shop.example']).permits(origin, 'node')).toBe(isPermitted)
})

const secrets = readSecrets('a secret that the nodes of a fleet share')
const REQUEST = { method: 'GET', target: '/a' }
const NOW_MS = 1_000_000
const signedAt = (timeMs: number) => signature(secrets[0]!, REQUEST, timeMs)

test.each([-1, 1])(
  'a signature is valid up to the edge of its time window, in direction %i',
  (sign) => {
    const check = new SignatureCheck(
      () => secrets,
      () => NOW_MS,
    )
    const edgeMs = NOW_MS + sign * SIGNATURE_WINDOW_MS
    check.verify(signedAt(edgeMs), REQUEST)
    expect(() => check.verify(signedAt(edgeMs + sign), REQUEST)).toThrow('too old or too new')
  },
)

test('a signed request is accepted once, and refused whenever it is replayed', () => {
  let nowMs = NOW_MS
  const check = new SignatureCheck(
    () => secrets,
    () => nowMs,
  )
  const sent: string[] = []
  for (; sent.length < 20; nowMs += SIGNATURE_WINDOW_MS / 3) {
    sent.push(signedAt(nowMs + SIGNATURE_WINDOW_MS))
    check.verify(sent.at(-1)!, REQUEST)
    for (const again of sent)
      expect(() => check.verify(again, REQUEST)).toThrow(/sent before|too old or too new/)
  }
})

test.each([
  ['release', 'write', 'delete'],
  ['drop', 'delete', 'write'],
])('to %s a withheld version requires the permission to %s', async (decision, needed, other) => {
  const permissionsOf = (verb: string) => [{ verbs: ['admin', 'read', verb] }]
  const node = await runningNode({
    tokenFile: await tokenFileOf({ ada: permissionsOf(needed), eve: permissionsOf(other) }),
  })
  await withhold(node, ['a'])
  const decide = (name: string) =>
    new Caller(node, name).ask('POST', '/_skerry/withheld', `{"${decision}":["a"]}`)
  expect(await decide('eve')).toContain('SKERRY_FORBIDDEN')
  expect(node.store.withheldCount).toBe(1)
  await decide('ada')
  expect(node.store.withheldCount).toBe(0)
})
