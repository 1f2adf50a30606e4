import { expect, onTestFinished, test, vi } from 'vitest'
import { Worker } from '../../../src/cluster/work/worker.ts'
import { Coordinator } from '../../../src/events/coordinator.ts'
import { EventLog } from '../../../src/events/log/log.ts'
import { AnswerCheck } from '../../../src/events/peers/identity.ts'
import type { ReplicaPage, ReplicaRange } from '../../../src/events/peers/storage.ts'
import { ReplicaPlaces } from '../../../src/events/placement/replica-places.ts'
import { Nodes } from '../../../src/events/reading/nodes.ts'
import { BatchLimit } from '../../../src/events/consumers/batch-limit.ts'
import { Notes } from '../../../src/events/consumers/notes.ts'
import { Progress } from '../../../src/events/consumers/progress.ts'
import { ProgressCopy } from '../../../src/events/consumers/progress-copy.ts'
import { FIRST_RUN, parseName } from '../../../src/events/consumers/runs.ts'
import { Share } from '../../../src/events/consumers/share.ts'
import { SharedDelivery } from '../../../src/events/consumers/shared-delivery.ts'
import { AntiEntropy } from '../../../src/events/repair/anti-entropy.ts'
import { UnderReplicatedEvents } from '../../../src/events/repair/under-replicated.ts'
import { AgeingScenario } from './ageing.ts'
import { ConsumingScenario } from './consuming.ts'
import { MaintenanceScenario } from './maintenance.ts'
import { OutageScenario } from './outage.ts'
import { PostingScenario } from './posting.ts'
import { EventsScenario } from './scenario.ts'
import { SharingScenario } from './sharing.ts'

/** Runs a simulation with each seed, and returns the first violation found. */
async function firstFault(
  seeds: readonly number[],
  run: (seed: number) => Promise<unknown>,
): Promise<string> {
  onTestFinished(() => void vi.restoreAllMocks())
  for (const seed of seeds) {
    const found = await run(seed).then(
      () => undefined,
      (error: unknown) => String(error),
    )
    if (found !== undefined) return found
  }
  return 'nothing'
}

test('a repair that counts copies and not their places is detected', async () => {
  const found = firstFault([21, 26, 30, 31, 32, 33, 34, 35], (seed) => {
    const scenario = new EventsScenario(seed)
    const missing = vi.spyOn(ReplicaPlaces.prototype, 'missing')
    missing.mockImplementation(({ length }) => Math.max(0, scenario.replicationFactor - length))
    return scenario.run()
  })
  expect(await found).toContain('not where the strategy wants it')
})

test('a list that forgets events without all their places is detected', async () => {
  const set = vi.spyOn(UnderReplicatedEvents.prototype, 'set')
  set.mockImplementation((event) => Promise.resolve({ ...event, sinceMs: 0 }))
  const found = firstFault([17, 22, 88, 148], (seed) => new EventsScenario(seed).run())
  expect(await found).toContain('not where the strategy wants it, and not listed')
})

test('nodes that agree to every drop are detected by a clock that is ahead', async () => {
  vi.spyOn(EventLog.prototype, 'rangeReplicas').mockImplementation(agreeing)
  const found = firstFault(AGEING_SEEDS, (seed) => new AgeingScenario(seed).run())
  expect(await found).toContain('dropped events inside the retention')
})

test('a log that takes back what it dropped is detected', async () => {
  vi.spyOn(EventLog.prototype, 'start', 'get').mockReturnValue('')
  const found = firstFault(AGEING_SEEDS, (seed) => new AgeingScenario(seed).run())
  expect(await found).toMatch(/told of .* though its log begins at|is still on/)
})

const maintained = () =>
  firstFault(
    Array.from({ length: 40 }, (_, at) => at + 1),
    (seed) => new MaintenanceScenario(seed).run(),
  )

test('a machine that counts for two members is detected', async () => {
  vi.spyOn(AnswerCheck.prototype, 'answered').mockReturnValue()
  expect(await maintained()).toMatch(/was acknowledged at .* and is on \d disks/)
})

test('a status that hides the missing replicas of a removed member is detected', async () => {
  vi.spyOn(AntiEntropy.prototype, 'isRestoring', 'get').mockReturnValue(false)
  expect(await maintained()).toContain('all was well, but')
})

test('a decommission that copies nothing is detected', async () => {
  const nothing = {
    events: 0,
    copied: 0,
    missing: 0,
    unconfirmed: 0,
    conflicts: 0,
    unreachable: [],
  }
  const repair: AntiEntropy['repair'] = Reflect.get(AntiEntropy.prototype, 'repair')
  vi.spyOn(AntiEntropy.prototype, 'repair').mockImplementation(function (
    this: AntiEntropy,
    ...given
  ) {
    return given[1] === 'own' ? Promise.resolve(nothing) : repair.apply(this, given)
  })
  expect(await maintained()).toContain('a decommission succeeded, but')
})

const consumed = () =>
  firstFault(
    Array.from({ length: 20 }, (_, at) => at + 1),
    (seed) => new ConsumingScenario(seed).run(),
  )

test('a consumer that trusts an outdated list of members is detected', async () => {
  vi.spyOn(Coordinator.prototype, 'confirmPeersBy').mockReturnValue()
  expect(await consumed()).toContain('never handled')
})

test('a scan that ignores the members that its peers know is detected', async () => {
  vi.spyOn(Nodes.prototype, 'unknownMembers').mockReturnValue(() => [])
  expect(await consumed()).toContain('a scan succeeded without')
})

test('a consumer that forgets its handled keys is detected', async () => {
  vi.spyOn(Progress.prototype, 'has').mockReturnValue(false)
  expect(await consumed()).toContain('handled twice')
})

const shared = () =>
  firstFault(
    Array.from({ length: 40 }, (_, at) => at + 1),
    (seed) => new SharingScenario(seed).run(),
  )

test('a shared consumer that saves its progress before the handler is detected', async () => {
  const process: SharedDelivery['process'] = Reflect.get(SharedDelivery.prototype, 'process')
  vi.spyOn(SharedDelivery.prototype, 'process').mockImplementation(async function (
    this: SharedDelivery,
    batch,
    handle,
  ) {
    await process.call(this, batch, () => Promise.resolve())
    // Handovers still wait for the handler, or the rule about epochs would report the fault first.
    if (batch.events.every((event) => this.owns(event))) await process.call(this, batch, handle)
  })
  expect(await shared()).toContain('never handled')
})

test('a shared consumer that saves only on its own disk is detected', async () => {
  vi.spyOn(ProgressCopy.prototype, 'save').mockImplementation(async function (
    this: ProgressCopy,
    keys,
  ) {
    await this.progress.add(keys, [])
    this.user?.noteHandled(keys)
  })
  expect(await shared()).toContain('handled twice')
})

test('a handover that does not wait for a shared consumer is detected', async () => {
  vi.spyOn(Worker.prototype, 'on').mockReturnThis()
  expect(await shared()).toContain('handled twice')
})

test('a shared consumer that needs as many nodes as a scan is detected', async () => {
  const scan: Share['scan'] = Reflect.get(Share.prototype, 'scan')
  vi.spyOn(Share.prototype, 'scan').mockImplementation(function (this: Share, range, poll) {
    return scan.call(this, { maxUnreachable: undefined, ...range }, poll)
  })
  expect(await shared()).toContain('never handled while a majority was up')
})

test('a member that keeps its slots while it is cut off is detected', async () => {
  vi.spyOn(Worker.prototype, 'isIsolated').mockReturnValue(false)
  expect(await shared()).toContain('never handled while a majority was up')
})

test('a shared consumer that pauses without a finding is detected', async () => {
  vi.spyOn(Share.prototype, 'status', 'get').mockReturnValue({ share: 1 })
  expect(await shared()).toContain('waits without a finding')
})

const posting = () =>
  firstFault(
    Array.from({ length: 60 }, (_, at) => at + 1),
    (seed) => new PostingScenario(seed).run(),
  )

test('a dead letter that is saved on one disk only is detected', async () => {
  const save: ProgressCopy['save'] = Reflect.get(ProgressCopy.prototype, 'save')
  vi.spyOn(ProgressCopy.prototype, 'save').mockImplementation(function (this: ProgressCopy, keys) {
    const isDeadLetter = parseName(this.name).run === undefined && /\/dead\/.*[^/]$/.test(keys[0]!)
    return isDeadLetter ? this.progress.add(keys, []) : save.call(this, keys)
  })
  expect(await posting()).toMatch(/the dead letter \w+ is lost/)
})

test('an outage that makes dead letters is detected', async () => {
  const start: Coordinator['consumeByUrl'] = Reflect.get(Coordinator.prototype, 'consumeByUrl')
  vi.spyOn(Coordinator.prototype, 'consumeByUrl').mockImplementation(function (
    this: Coordinator,
    name,
    options,
  ) {
    start.call(this, name, { ...options, deadLetterOn: [422, 500] })
  })
  expect(await posting()).toContain('is a dead letter, and was not refused')
})

test('a batch that stays too large for a slow receiver is detected', async () => {
  vi.spyOn(BatchLimit.prototype, 'shrink').mockReturnValue()
  expect(await posting()).toContain('never passes')
})

test('settled notes that stay behind an open dead letter are detected', async () => {
  vi.spyOn(Notes.prototype, 'removeSettled').mockResolvedValue()
  expect(await posting()).toContain('behind an open one')
})

test('a settled dead letter that opens again is detected', async () => {
  vi.spyOn(Notes.prototype, 'settle').mockResolvedValue()
  expect(await posting()).toContain('is open again')
})

test('a reset that sends nothing again is detected', async () => {
  const reset: Notes['reset'] = Reflect.get(Notes.prototype, 'reset')
  vi.spyOn(Notes.prototype, 'reset').mockImplementation(function (this: Notes, from) {
    return reset.call(this, from || '20260101T000500000000000000')
  })
  expect(await posting()).toMatch(/has not reached the receiver in run|neither delivered nor/)
})

test('a member that starts without asking for the latest run is detected', async () => {
  const currentRun: Notes['currentRun'] = Reflect.get(Notes.prototype, 'currentRun')
  const asked = new WeakSet<Notes>()
  vi.spyOn(Notes.prototype, 'currentRun').mockImplementation(async function (this: Notes) {
    if (asked.has(this)) return currentRun.call(this)
    asked.add(this)
    return FIRST_RUN
  })
  expect(await posting()).toContain('a reset is undone')
})

const inOutage = () => firstFault([1, 2, 3], (seed) => new OutageScenario(seed).run())

test('a poll that leaves old keys to the recheck is detected', async () => {
  vi.spyOn(EventLog.prototype, 'rangeReplicas').mockImplementation(function (
    this: EventLog,
    range,
  ) {
    return rangeReplicas.call(this, { ...range, lateFrom: undefined })
  })
  expect(await inOutage()).toContain('has waited for')
})

test('a list of under-replicated events that a restart forgets is detected', async () => {
  vi.spyOn(UnderReplicatedEvents.prototype, 'countPage').mockResolvedValue()
  vi.spyOn(UnderReplicatedEvents.prototype, 'isCounted', 'get').mockReturnValue(true)
  expect(await inOutage()).toContain('still lack a replica')
})

const AGEING_SEEDS = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]

type Range = (this: EventLog, range: ReplicaRange) => Promise<ReplicaPage>

const rangeReplicas: Range = Reflect.get(EventLog.prototype, 'rangeReplicas')

async function agreeing(this: EventLog, range: ReplicaRange): Promise<ReplicaPage> {
  const page = await rangeReplicas.call(this, range)
  return { ...page, log: { start: this.start, droppable: '99991231T235959999999999999' } }
}
