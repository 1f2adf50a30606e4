import { expect, test } from 'vitest'
import { system } from '../../src/client/system.ts'
import { findRefusal } from '../../src/client/token-check.ts'
import { ScriptedSocket } from './scripted.ts'

const SIGN_IN = `${btoa('{"alg":"HS256"}')}.${btoa('{"exp":1800000000}')}.signature`
const [DEPOT, OFFICE] = ['ws://depot', 'ws://office']

const usual = {
  /** The depot's status; 0 if it is out of reach. The office always answers 401. */
  depot: 0,
  reason: '',
  tokens: [SIGN_IN, SIGN_IN] as (string | undefined)[],
  acceptedAt: DEPOT,
}

test.each([
  ['the depot that gave the token is out of reach', false, {}],
  ["only the depot's proxy answers", false, { depot: 502 }],
  ['the page was reloaded meanwhile', false, { acceptedAt: '' }],
  ['the client has no token for the office', false, { tokens: [SIGN_IN, undefined] }],
  ['the depot refuses too', true, { depot: 401 }],
  ['the office had accepted this token', true, { acceptedAt: OFFICE }],
  ['the office knows the token as expired', true, { reason: 'token-expired', acceptedAt: '' }],
  ['the office gave a token of its own', true, { tokens: [SIGN_IN, `${SIGN_IN}2`] }],
  ['the token is not from a sign-in', true, { tokens: ['fixed', 'fixed'] }],
  ['the client has no token at all', true, { tokens: [] }],
])("if %s, the office's 401 ends the sign-in: %s", async (_, ends, changes) => {
  const { depot, reason, tokens, acceptedAt } = { ...usual, ...changes }
  const fetch = async (url: string) => {
    const status = url.includes('depot') ? depot : 401
    if (status === 0) throw new TypeError('fetch failed')
    return Response.json({ message: 'no', reason }, { status })
  }
  const urls = [DEPOT, OFFICE]
  const target = { urls, WebSocket: ScriptedSocket, platform: { ...system, fetch } }
  const found = await findRefusal(
    target,
    (url) => tokens[urls.indexOf(url)],
    new Map([[acceptedAt, SIGN_IN]]),
  )
  expect(found?.refusal?.status).toBe(ends ? 401 : undefined)
})
