import { expect, test, vi } from 'vitest'
import { wallMs } from '../../src/core/env.ts'
import { keyAt } from '../../src/events/log/key.ts'
import { Records } from '../../src/events/log/records.ts'
import { Progress } from '../../src/events/consumers/progress.ts'
import { diagnoseEvents } from '../../src/events/server/findings.ts'
import { Site } from './site.ts'

const HOUR_MS = 3_600_000
const SLOW = { pollMs: 600_000 }

const findings = (site: Site) =>
  diagnoseEvents('a1', site.at('a1').status(), wallMs(site.env)).findings!.map(
    ({ says, advice }) => `${says} ${advice}`,
  )

const never = () => new Promise(() => undefined)

test('a consumer names the event at which it fails, and its lag', async () => {
  const site = await Site.of({}, 'a1')
  const [keys, stuck] = [await site.put('a1', 5), vi.fn()]
  site.at('a1').on('error', vi.fn()).on('consumerStuck', stuck)
  let error: Error | undefined = new Error('no amount')
  const consumer = site.at('a1').consume('billing', ({ key }) => {
    if (key === keys[3] && error) throw error
  })
  await site.env.advance(10_000)
  expect(consumer.status()).toMatchObject({ lagMs: 10_000, stuck: { key: keys[3], forMs: 10_000 } })
  expect(stuck.mock.calls).toEqual([['billing', keys[3], error]])
  expect(findings(site).join()).toContain(`'billing' on a1 is stuck at the event ${keys[3]}`)
  error = undefined
  await site.env.advance(60_000)
  expect(site.at('a1').status().consumers).toEqual([{ name: 'billing', lagMs: 0 }])
  expect(findings(site)).toEqual([])
})

test('a handler that does not return is stuck after a minute', async () => {
  const site = await Site.of({}, 'a1')
  await site.put('a1', 1)
  site.at('a1').consume('billing', never)
  await site.env.advance(59_000)
  expect(findings(site)).toEqual([])
  await site.env.advance(1_000)
  expect(findings(site).join()).toContain('Its handler has not returned for')
})

test('the lag grows while the events can’t be read', async () => {
  const site = await Site.of({}, 'a1', 'a2')
  const consumer = site.at('a1').on('error', vi.fn()).consume('billing', vi.fn())
  site.away.add('a2')
  await site.env.advance(30_000)
  expect(consumer.status().lagMs).toBe(30_000)
})

test('events that expire behind a stuck consumer are counted, on whichever node they are', async () => {
  const site = await Site.of({ retention: 'PT1H' }, 'a1', 'a2')
  const keys = [...(await site.put('a1', 3)), ...(await site.put('a2', 4))]
  const missed = vi.fn()
  const at = site.at('a1').on('consumerMissed', missed)
  const stuck = at.consume('billing', ({ key }) => key === keys[2] && never(), SLOW)
  const prompt = at.consume('mail', vi.fn(), SLOW)
  await site.env.advance(4 * HOUR_MS)
  expect(keys.flatMap((key) => site.holders(key))).toEqual([])
  expect([stuck.status().expired?.events, prompt.status().expired]).toEqual([5, undefined])
  expect(missed.mock.calls).toEqual([['billing', 5]])
  expect(findings(site).join()).toContain(`'billing' on a1 has missed 5 events`)
})

test('a consumer learns at its start what expired while it was stopped', async () => {
  const site = await Site.of({ retention: 'PT1H' }, 'a1')
  await site.put('a1', 2)
  site.at('a1').consume('billing', vi.fn(), SLOW)
  await site.env.advance(1)
  await site.start('a1')
  await site.put('a1', 3)
  await site.env.advance(30 * HOUR_MS)
  const at = await site.start('a1')
  for (const name of ['billing', 'new']) at.consume(name, vi.fn(), SLOW)
  await site.env.advance(1)
  expect(at.status().consumers!.map(({ expired }) => expired?.events)).toEqual([3, undefined])
  expect(findings(site)).toHaveLength(1)
  await site.env.advance(24 * HOUR_MS)
  expect(findings(site)).toEqual([])
})

test.each([
  ['was corrected', false],
  ['was corrected just before a crash', true],
])('expired events are counted after a start in the future %s', async (_, hasCrashed) => {
  const site = await Site.of({ retention: 'PT1H' }, 'a1')
  const from = site.nextKey()
  site.at('a1').consume('billing', vi.fn(), { ...SLOW, from: keyAt(Date.UTC(2099, 0)) })
  await site.env.advance(1)
  if (hasCrashed) {
    const progress = new Progress(new Records(site.disks.get('a1')!.hints, 'consumers/'), 'billing')
    await progress.open(from)
    await progress.extendTo(from)
  }
  const consumer = (await site.start('a1')).consume('billing', never, { ...SLOW, from })
  await site.put('a1', 3)
  await site.env.advance(4 * HOUR_MS)
  expect(consumer.status().expired?.events).toBe(3)
})

test('events that are handled after they were counted are not reported', async () => {
  const site = await Site.of({ retention: 'PT1H' }, 'a1', 'a2')
  await site.put('a1', 3)
  let release: (() => void) | undefined
  const held = new Promise<void>((resolve) => (release = resolve))
  const consumer = site.at('a1').consume('billing', () => held, SLOW)
  await site.env.advance(1)
  site.away.add('a1').add('a2')
  await site.env.advance(4 * HOUR_MS)
  site.away.clear()
  release!()
  await site.env.advance(HOUR_MS)
  expect(site.log('a1').oldest).toBeUndefined()
  expect(consumer.status().expired).toBeUndefined()
})

test('a peer that does not answer an inquiry is a finding until it answers', async () => {
  const site = await Site.of({}, 'a1', 'a2')
  site.away.add('a2')
  await Promise.all([site.at('a1').askPeers(1000), site.env.advance(1000)])
  expect(findings(site).join()).toContain('It is not known')
  site.away.clear()
  await site.env.advance(60_000)
  expect(findings(site)).toEqual([])
})

test('the finding of an event that will be a dead letter does not advise skipping it', async () => {
  const site = await Site.of({}, 'a1')
  await site.put('a1', 1)
  const [handler, deadLetter] = [vi.fn(), vi.fn()]
  for (const call of [handler, deadLetter]) call.mockRejectedValue(new Error('down'))
  const consumer = site.at('a1').on('error', vi.fn()).consume('billing', handler, { deadLetter })
  await site.env.advance(10_000)
  const attemptsLeft = 10 - handler.mock.calls.length
  expect(consumer.status().stuck).toMatchObject({ attemptsLeft })
  expect(findings(site).join()).toContain(`a dead letter after ${attemptsLeft} more attempts`)
  await site.env.advance(HOUR_MS)
  expect(findings(site).join()).toContain('deadLetter has not taken it')
})
