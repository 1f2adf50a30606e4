import { describe, expect, test } from 'vitest'
import { pack } from '../../src/core/codec.ts'
import {
  type Identity,
  inHistory,
  newIdentity,
  packIdentity,
  remembersRun,
  renewed,
  rewound,
  startRun,
  unpackIdentity,
} from '../../src/store/epochs/identity.ts'
import { PeerPositions } from '../../src/store/epochs/peer-positions.ts'
import { acknowledgementKey } from '../../src/store/layout.ts'
import { LocalStore } from '../../src/store/local.ts'
import { MemoryEngine } from '../../src/store/memory.ts'
import { VirtualEnv } from '../../src/testing/env.ts'
import { said } from './suite/scene.ts'

const env = new VirtualEnv(1)

/** An identity that was started `count` times. Its runs begin at the sequence numbers 1, 11, 21 and so on. */
function started(count: number): Identity {
  let identity = newIdentity(env, 'here')
  for (let run = 0; run < count; run++) identity = startRun(env, identity, 10 * run + 1)
  return identity
}

describe('an identity', () => {
  test('knows each run up to its last change, and an unknown run only if it may be forgotten', () => {
    const [few, many] = [started(2), started(52)]
    const knows = (identity: Identity, run: string, seq: number) =>
      inHistory(identity, 15, { epoch: identity.epoch, run, seq })
    const [first, second] = few.runs.map(({ id }) => id) as [string, string]
    expect([knows(few, first, 10), knows(few, first, 11)]).toEqual([true, false])
    expect([knows(few, second, 15), knows(few, second, 16)]).toEqual([true, false])
    expect([knows(few, '?', 0), knows(many, '?', 20), knows(many, '?', 21)]).toEqual([
      false,
      true,
      false,
    ])
  })

  test('knows an ended epoch up to its last change, by its last ten runs', () => {
    const old = started(12)
    const identity = renewed(env, old, 116)
    const knows = (run: string, seq: number) =>
      inHistory(identity, 999, { epoch: old.epoch, run, seq })
    const last = old.runs.at(-1)!.id
    expect([knows(last, 115), knows(last, 116)]).toEqual([true, false])
    expect([knows('?', 20), knows('?', 21)]).toEqual([true, false])
  })

  test('keeps the last ten epochs, newest first, and what counts as acknowledged', () => {
    let identity: Identity = { ...started(1), acknowledgedTo: 7 }
    const epochs: string[] = []
    for (let count = 0; count < 11; count++) {
      epochs.unshift(identity.epoch)
      identity = renewed(env, identity, 20)
    }
    expect(identity.formerly.map(({ epoch }) => epoch)).toEqual(epochs.slice(0, 10))
    expect(identity).toMatchObject({ nodeId: 'here', acknowledgedTo: 7, runs: [{ firstSeq: 20 }] })
    expect(unpackIdentity(packIdentity(identity))).toEqual(identity)
  })

  test('after data loss has no earlier epoch, and counts all before its last start as acknowledged', () => {
    const before = startRun(env, renewed(env, started(1), 5), 9)
    expect(rewound(env, before, 12)).toMatchObject({
      nodeId: 'here',
      formerly: [],
      acknowledgedTo: 8,
      runs: [{ firstSeq: 12 }],
    })
  })

  test('remembers a run only in its own epoch', () => {
    const identity = started(1)
    const position = { epoch: identity.epoch, run: identity.runs[0]!.id, seq: 1 }
    const others = [position, { ...position, epoch: '?' }, { ...position, run: '?' }]
    expect(others.map((each) => remembersRun(identity, each))).toEqual([true, false, false])
  })

  test('of an earlier release is read, and any position in its former epochs is known', () => {
    const oldest = unpackIdentity(pack(['here', 'e', [['r', 1]]]))
    expect(oldest).toEqual({
      ...{ nodeId: 'here', epoch: 'e', runs: [{ id: 'r', firstSeq: 1 }] },
      ...{ formerly: [], acknowledgedTo: 0 },
    })
    const later = unpackIdentity(pack(['here', 'e', [['r', 1]], ['d'], 3]))
    const again = unpackIdentity(packIdentity(later))
    const knows = (epoch: string) => inHistory(again, 1, { epoch, run: '?', seq: 99 })
    expect([again.acknowledgedTo, knows('d'), knows('c')]).toEqual([3, true, false])
  })
})

describe('the record of peer positions', () => {
  const acknowledged = (ledger: PeerPositions, path = 'a/1') =>
    [1, 2, 3, 4, 5, 6, 7, 8, 9].filter((seq) => ledger.wasAcknowledged(path, seq))

  test.each([
    ['one range', ['2-4'], [3, 4]],
    ['ranges that touch', ['2-4', '4-6'], [3, 4, 5, 6]],
    ['a range within the last', ['1-6', '2-4'], [2, 3, 4, 5, 6]],
    ['a range around the last', ['2-4', '1-5'], [2, 3, 4, 5]],
    ['the later of two ranges with a gap', ['2-4', '5-7'], [6, 7]],
  ])('counts as acknowledged %s', (_, ranges, seqs) => {
    const ledger = new PeerPositions(0)
    for (const range of ranges) {
      const [after, upTo] = range.split('-').map(Number) as [number, number]
      ledger.hear({ peer: 'p', key: 'a/*', after, upTo })
    }
    expect([acknowledged(ledger), acknowledged(ledger, 'b/1')]).toEqual([seqs, []])
  })

  test('keeps the highest acknowledgement ever, in memory and on the disk', async () => {
    const engine = new MemoryEngine()
    const store = await LocalStore.open(engine, env)
    await store.saveAcknowledgements([{ ...said('p', 'a/*', 4), ever: 0 }])
    await store.saveAcknowledgements([said('p', 'a/*', 2)])
    const ledger = await PeerPositions.load(engine, 1)
    const expected = { ...said('p', 'a/*', 2), ever: 4 }
    expect([store, ledger].map((each) => each.acknowledged('p', 'a/*'))).toEqual([
      expected,
      expected,
    ])
    expect([acknowledged(ledger), acknowledged(ledger, 'b/1')]).toEqual([[1, 2, 3, 4], [1]])
    await Promise.all([9, 3].map((seq) => store.saveAcknowledgements([said('p', 'a/*', seq)])))
    expect(store.acknowledged('p', 'a/*')).toMatchObject({ seq: 3, ever: 9 })
  })

  test('reads an acknowledgement of an earlier release, which names no own epoch', async () => {
    const engine = new MemoryEngine()
    await engine.write([{ key: acknowledgementKey('p', 'ä/*'), value: pack(['e', 2, 2]) }])
    const ledger = await PeerPositions.load(engine, 0)
    expect(ledger.acknowledged('p', 'ä/*')).toEqual({ ...said('p', 'ä/*', 2), ownEpoch: '' })
  })
})
