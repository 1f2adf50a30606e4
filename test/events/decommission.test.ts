import { expect, test, vi } from 'vitest'
import { diagnoseEvents } from '../../src/events/server/findings.ts'
import { Site } from './site.ts'

const ZONES = { replicationFactor: 2, replicationStrategy: { otherZoneReplicas: 1 }, pageRows: 7 }
const CLEAR = { onlyHere: 0, atRisk: 0, conflicts: 0, unreachable: [] }
const LEAVING = { code: 'SKERRY_EVENTS_LEAVING' }

const findings = (site: Site, id: string) =>
  diagnoseEvents(id, site.at(id).status(), 0).findings!.map(({ kind, says }) => `${kind}: ${says}`)

test('the events of a leaving node go to the zones that the strategy asks for', async () => {
  const site = await Site.of(ZONES, 'e1', 'w1')
  const keys = await site.put('e1', 20)
  for (const id of ['e2', 'w2']) await site.start(id)
  const phases = new Set<string>()
  const report = await site.at('e1').decommission({ onProgress: ({ phase }) => phases.add(phase) })
  expect([report, [...phases]]).toEqual([{ events: 20, copied: 20 }, ['copying', 'verifying']])
  for (const key of keys) expect(site.holders(key)).toEqual(['e1', 'w1', 'e2'])
  expect(await site.at('e1').decommission()).toEqual({ events: 20, copied: 0 })
})

test('an event that only the leaving node has gets all its replicas', async () => {
  const site = await Site.of(ZONES, 'e1', 'e2', 'e3', 'e4', 'w1')
  const keys = Array.from({ length: 10 }, site.nextKey)
  for (const key of keys) await site.log('e1').put(key, 1)
  await site.at('e1').decommission()
  for (const key of keys) expect(site.holders(key).join()).toMatch(/^e1,e[234],w1$/)
})

test('a leaving node takes nothing, also after a restart, and puts go around it', async () => {
  const site = await Site.of({ replicationFactor: 2, commitLevel: 'ALL' }, 'a1', 'a2', 'a3')
  await site.at('a1').decommission()
  await site.start('a1')
  await expect(site.at('a1').put(site.nextKey(), 1)).rejects.toMatchObject(LEAVING)
  const batch = Array.from({ length: 20 }, () => ({ key: site.nextKey(), event: 1 }))
  for (const result of await site.at('a3').putMany(batch)) {
    expect(result).toMatchObject({ value: { replicas: ['a3', 'a2'], hinted: [] } })
  }
  for (const key of await site.put('a2', 20)) expect(site.holders(key).sort()).toEqual(['a2', 'a3'])
  expect(site.at('a2').status()).toMatchObject({ hints: 0, leavingPeers: ['a1'] })
  for (const id of ['a1', 'a2']) expect(findings(site, id).join()).toMatch(/^leaving: .* a1 /)

  await site.at('a1').cancelDecommission()
  await site.env.advance(10_000)
  expect((await site.put('a2', 20)).flatMap((key) => site.holders(key))).toContain('a1')
  for (const id of ['a1', 'a2']) expect(findings(site, id)).toEqual([])
})

test('hints are handed over, also those of an event that no log has', async () => {
  const site = await Site.of({ replicationFactor: 2 }, 'a1', 'a2')
  const key = site.nextKey()
  site.away.add('a2')
  vi.spyOn(site.log('a1'), 'writeReplica').mockRejectedValueOnce(new Error('full'))
  await expect(site.at('a1').put(key, 1)).rejects.toMatchObject({ code: 'SKERRY_EVENTS_FAILED' })
  await site.at('a1').settled()
  expect([site.at('a1').status().hints, site.holders(key)]).toEqual([2, []])
  await site.start('a3')
  site.away.clear()
  await site.at('a1').decommission()
  expect([site.at('a1').status().hints, site.holders(key)]).toEqual([0, ['a2', 'a3']])
})

test('a hint that can’t be delivered is kept, and fails the decommission', async () => {
  const site = await Site.of({ replicationFactor: 2 }, 'a1', 'a2')
  const key = site.nextKey()
  const refusing = vi.spyOn(site.transport, 'put').mockRejectedValue(new Error('full'))
  vi.spyOn(site.log('a1'), 'writeReplica').mockRejectedValue(new Error('full'))
  await expect(site.at('a1').put(key, 1)).rejects.toMatchObject({ code: 'SKERRY_EVENTS_FAILED' })
  await site.at('a1').settled()
  await site.start('a3')
  await expect(site.at('a1').decommission()).rejects.toThrow(/a hint for a\d failed: full/)
  expect([site.at('a1').status().hints, site.holders(key)]).toEqual([2, []])
  refusing.mockRestore()
  await site.at('a1').decommission()
  expect(site.holders(key)).toContain('a2')
})

test('a decommission is refused below the replication factor, and while a member is silent', async () => {
  const site = await Site.of(ZONES, 'e1', 'w1')
  await expect(site.at('e1').decommission()).rejects.toThrow(/1 member would stay .* add a node/)
  await site.start('e2')
  site.away.add('w1')
  await expect(site.at('e1').decommission()).rejects.toThrow(/no answer from w1; start all/)
  expect(site.at('e1').status().leaving).toBeUndefined()
})

test('two nodes that begin at once do not go below the replication factor', async () => {
  const site = await Site.of(ZONES, 'e1', 'e2', 'w1')
  const results = await Promise.allSettled(['e1', 'e2'].map((id) => site.at(id).decommission()))
  const left = ['e1', 'e2'].filter((id) => site.log(id).isLeaving)
  expect(left.length).toBeLessThan(2)
  expect(results.filter(({ status }) => status === 'fulfilled')).toHaveLength(left.length)
})

test('a decommission fails while copies fail, and resumes when it is run again', async () => {
  const site = await Site.of({ replicationFactor: 1 }, 'a1', 'a2')
  const keys = await site.put('a1', 5)
  const full = vi.spyOn(site.log('a2'), 'writeReplica').mockRejectedValue(new Error('full'))
  await expect(site.at('a1').decommission()).rejects.toThrow(/5 events could not be copied/)
  full.mockResolvedValue()
  await expect(site.at('a1').decommission()).rejects.toThrow(/lose replicas as they get them/)
  full.mockRestore()
  await (await site.start('a1')).decommission()
  for (const key of keys) expect(site.holders(key)).toContain('a2')
})

test('a decommission does not drop an event that differs from its other replicas', async () => {
  const site = await Site.of({ replicationFactor: 1 }, 'a1', 'a2')
  const key = site.nextKey()
  for (const id of ['a1', 'a2']) await site.log(id).put(key, id)
  await expect(site.at('a1').decommission()).rejects.toThrow(/different events under 1 key/)
})

test.each(['close', 'cancelDecommission'] as const)('%s ends it without success', async (end) => {
  const site = await Site.of(ZONES, 'e1', 'w1', 'e2')
  await site.put('e1', 20)
  let ending: Promise<void> | undefined
  const onProgress = () => void (ending ??= site.at('e1')[end]())
  await expect(site.at('e1').decommission({ onProgress })).rejects.toMatchObject({
    code: 'SKERRY_EVENTS_DECOMMISSION_INCOMPLETE',
  })
  await ending
  expect(site.log('e1').isLeaving).toBe(end === 'close')
})

test('the replicas of a removed node are a finding until a sweep has reached all', async () => {
  const site = await Site.of(ZONES, 'e1', 'w1')
  const keys = await site.put('e1', 20)
  await site.start('w2')
  site.away.add('w2')
  await site.remove('w1')
  await site.at('e1').settled()
  await site.start('e1')
  expect(findings(site, 'e1').join()).toMatch(/^refilling: .* a removed member/)
  site.away.clear()
  await site.env.advance(10_000)
  expect(findings(site, 'e1')).toEqual([])
  for (const key of keys) expect(site.holders(key)).toEqual(['e1', 'w2'])
})

test('a refilling node is a finding on itself and on its peers', async () => {
  const site = await Site.of(ZONES, 'e1', 'w1')
  site.log('w1').isRefilling = true
  site.away.add('w1')
  site.at('e1').checkPeers(['w1'])
  await site.env.advance(0)
  expect(findings(site, 'e1').join()).toContain('not known whether events are missing on w1')
  site.away.clear()
  await site.env.advance(10_000)
  const finding = 'refilling: Events are being copied to the new or restored disk of w1.'
  for (const id of ['e1', 'w1']) expect(findings(site, id)).toEqual([finding])
  site.log('w1').isRefilling = false
  await site.env.advance(10_000)
  expect(findings(site, 'e1')).toEqual([])
})

test('an audit counts the events that depend on a node', async () => {
  const site = await Site.of({ replicationFactor: 3 }, 'a1', 'a2', 'a3')
  await site.put('a1', 5)
  expect(await site.at('a1').audit()).toEqual(CLEAR)
  await site.log('a1').put(site.nextKey(), 1)
  site.away.add('a3')
  expect(await site.at('a1').audit()).toEqual({
    onlyHere: 1,
    atRisk: 5,
    conflicts: 0,
    unreachable: ['a3'],
  })
})

test('an audit does not count another event under the same key as a replica', async () => {
  const site = await Site.of({ replicationFactor: 2 }, 'a1', 'a2')
  const [same, different] = [site.nextKey(), site.nextKey()]
  await site.log('a1').put(same, { x: 1, y: 2 })
  await site.log('a2').put(same, { y: 2, x: 1 })
  expect(await site.at('a1').audit()).toEqual(CLEAR)
  for (const id of ['a1', 'a2']) await site.log(id).put(different, id)
  expect(await site.at('a1').audit()).toEqual({ ...CLEAR, conflicts: 1 })
})

test('a node that is added after a removal reports that it is being filled', async () => {
  const site = await Site.of({ replicationFactor: 2, pageRows: 7 }, 'a1')
  for (let count = 0; count < 20; count++) await site.log('a1').put(site.nextKey(), count)
  await site.start('a2')
  const seen = new Set<string>()
  const sweep = () =>
    site.at('a2').repair({ onProgress: () => seen.add(findings(site, 'a2').join()) })
  await sweep()
  expect([...seen]).toEqual([expect.stringMatching(/^refilling: /)])
  expect(findings(site, 'a2')).toEqual([])
  seen.clear()
  await sweep()
  expect([...seen].join()).toBe('')
})

test('a cluster with fewer members than replicas advises adding one, and no sweep', async () => {
  const site = await Site.of({ replicationFactor: 3 }, 'a1', 'a2', 'a3')
  await site.put('a1', 5)
  await site.remove('a3')
  await site.env.advance(15_000)
  const { findings: found } = diagnoseEvents('a1', site.at('a1').status(), 0)
  expect(found).toMatchObject([{ kind: 'events', command: 'skerry cluster members' }])
  expect(found![0]!.advice).toMatch(/^The cluster needs 1 more member .* Add one/)
  await site.start('a4')
  expect(site.at('a1').status().missingMembers).toBeUndefined()
  await site.env.advance(15_000)
  expect(findings(site, 'a1')).toEqual([])
})

test('the removal of a member that was down for long is confirmed without the backoff of its outage', async () => {
  const site = await Site.of({ replicationFactor: 3 }, 'a1', 'a2', 'a3')
  await site.put('a1', 20)
  site.away.add('a3')
  await site.put('a1', 1)
  await site.env.advance(3_600_000)
  await site.remove('a3')
  await site.env.advance(15_000)
  expect(['a1', 'a2'].filter((id) => site.at(id).status().restoring)).toEqual([])
})

test('a hint is retried soon if a member that was down for long refuses it at its return', async () => {
  const site = await Site.of({ replicationFactor: 3 }, 'a1', 'a2', 'a3')
  site.away.add('a3')
  site.at('a1').setAvailable('a3', false)
  const [key] = await site.put('a1', 1)
  await site.env.advance(3_600_000)
  site.at('a1').setAvailable('a3', true)
  await site.env.advance(1000)
  site.away.clear()
  await site.env.advance(15_000)
  expect(site.holders(key!)).toContain('a3')
})
