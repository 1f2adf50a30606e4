import * as fc from 'fast-check'
import { readFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { pack, unpack } from '../../src/core/codec.ts'
import { SkerryError } from '../../src/core/errors.ts'
import { encodeFrame } from '../../src/sync/protocol/frame.ts'
import { decodeFrame } from '../../src/sim/frames.ts'
import type { Message } from '../../src/sync/protocol/messages.ts'

const entry = {
  path: 'users/1',
  created: 1_767_602_580_000_000_001n,
  updated: 0n,
  origin: 'a',
  data: '{"n":9007199254740993}',
}
const tombstone = { path: 'users/2', created: 0n, updated: 5n, origin: 'b', data: null }

/** New ones go to the end: the recorded frames stand for the first of these. */
const messages: Message[] = [
  {
    kind: 'hello',
    oldest: 1,
    newest: 1,
    nodeId: 'a',
    epoch: 'e',
    run: 'r',
    durable: true,
    keys: ['users/*', '**'],
    clock: 1_767_602_580_000_000_001n,
    window: 1024,
    previousEpochs: ['d'],
    features: [],
  },
  {
    kind: 'resume',
    positions: [undefined, { epoch: 'e', run: 'r', seq: 2 ** 40 }],
    seen: { epoch: 'e', run: 'r', seq: 2 ** 41 },
  },
  {
    kind: 'stream',
    start: 7,
    resumed: [true, false],
    horizons: [0n, 1_767_602_580_000_000_001n],
    doubted: [false, true],
  },
  {
    kind: 'changes',
    since: 1,
    upTo: 9,
    entries: [entry, tombstone, { ...entry, overrules: true }],
  },
  { kind: 'changes', since: 9, upTo: 11, entries: [entry, tombstone], heard: [0] },
  { kind: 'ack', upTo: 9, seq: 12, aside: ['users/1'] },
  { kind: 'ping', clock: 5n },
  { kind: 'pong', clock: 6n, time: 7n },
  {
    kind: 'compare',
    id: 1,
    key: 0,
    level: 1,
    live: true,
    parents: [0],
    sums: Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 8),
  },
  {
    kind: 'compared',
    id: 1,
    differing: [
      [3, 100],
      [15, 0],
    ],
  },
  {
    kind: 'items',
    id: 2,
    key: 0,
    from: '0',
    to: 'g',
    items: Uint8Array.from({ length: 20 }, (_, n) => n),
  },
  {
    kind: 'entries',
    id: 2,
    entries: [entry],
    wanted: ['00ff00ff00ff00ff'],
    upTo: 'g',
    fresh: [0],
    seq: 9,
  },
  { kind: 'push', id: 3, key: 0, entries: [tombstone], fresh: [], seq: 9 },
  { kind: 'pushed', id: 3 },
  { kind: 'repaired', key: 0 },
  { kind: 'bye', code: 'SKERRY_LINK_GAP', message: 'gap' },
  { kind: 'settled', key: 0, seq: 9, stamp: 1_767_602_580_000_000_001n },
  { kind: 'forget', nodes: [['a', 1_767_602_580_000_000_001n]] },
  { kind: 'horizon', key: 0, stamp: 1_767_602_580_000_000_001n },
  { kind: 'part', id: 'ff', total: 9, at: 3, bytes: new Uint8Array(6) },
  { kind: 'part-received', id: 'ff', upTo: 9 },
  { kind: 'reports', reports: ['{"id":"a"}'] },
  { kind: 'relocation', stamp: 1_767_602_580_000_000_001n, url: 'https://office', node: 'a' },
  { kind: 'relocation', stamp: 1_767_602_580_000_000_002n, url: undefined, node: 'a' },
  { kind: 'relocation-answer', stamp: 1_767_602_580_000_000_001n, refusal: undefined },
  { kind: 'relocation-answer', stamp: 1_767_602_580_000_000_001n, refusal: 'no TLS' },
  { kind: 'copy', id: 4, key: 0, after: 'e02users/1' },
  { kind: 'copy', id: 1, key: 0, after: '', cutoffs: [{ glob: 'sales/*', stamp: 5n }] },
  { kind: 'confirm', id: 2, versions: [{ path: 'sales/1', stamp: entry.created }] },
  { kind: 'confirmed', id: 2, held: [0] },
  { kind: 'evicted', versions: [{ path: 'sales/1', stamp: entry.created }] },
  { kind: 'evicted-up-to', cutoffs: [{ glob: 'sales/*', stamp: entry.created }] },
  { kind: 'decided', decided: 'signed', isOfReceiver: true },
]

/** The message with its bytes as they stand by themselves: decoded ones are views of the frame. */
function plain(message: Message): object {
  const copied = Object.entries(message).map(([name, value]: [string, unknown]) => [
    name,
    value instanceof Uint8Array ? Uint8Array.from(value) : value,
  ])
  return Object.fromEntries(copied) as object
}

test.each(messages)('$kind is unchanged by encoding and decoding', (message) => {
  const { frame, message: decoded } = decodeFrame(encodeFrame(300, message))
  expect(frame).toBe(300)
  expect(plain(decoded)).toEqual(message)
})

test('frames of earlier releases are decoded correctly', async () => {
  const text = await readFile(new URL('frames.json', import.meta.url), 'utf8')
  const recorded = JSON.parse(text) as string[]
  const decoded = recorded.map((frame) => decodeFrame(Buffer.from(frame, 'base64')).message)
  expect(decoded.map(plain)).toEqual(messages.slice(0, recorded.length))
})

test('a hello keeps the place of the field that announced parts', () => {
  const fields = unpack(encodeFrame(0, messages[0]!)) as unknown[]
  expect(fields[12]).toBe(true)
})

test('random bytes are refused with a Skerry error, never another', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 300 }), (bytes) => {
      expect(() => tryDecode(bytes)).not.toThrow()
    }),
    { numRuns: 2000 },
  )
})

test('a frame with one changed byte is either decoded or cleanly refused', async () => {
  const arbitrary = fc.record({
    message: fc.constantFrom(...messages),
    at: fc.nat(),
    value: fc.nat(255),
  })
  await fc.assert(
    fc.property(arbitrary, ({ message, at, value }) => {
      const bytes = Uint8Array.from(encodeFrame(1, message))
      bytes[at % bytes.length] = value
      expect(() => tryDecode(bytes)).not.toThrow()
    }),
    { numRuns: 2000 },
  )
})

test.each([
  ['no tuple', pack('hello')],
  ['an empty tuple', pack([])],
  ['an unknown kind', pack([0, 99])],
  ['a missing field', pack([0, 4])],
  ['a field of the wrong type', pack([0, 4, 'nine'])],
  ['a negative count', pack([0, 4, -1])],
])('%s is refused', (_, bytes) => {
  expect(() => decodeFrame(bytes)).toThrow(
    expect.objectContaining({ code: 'SKERRY_CODEC_INVALID' }),
  )
})

/** Throws only what is not a Skerry error. */
function tryDecode(bytes: Uint8Array): void {
  try {
    decodeFrame(bytes)
  } catch (error) {
    if (!(error instanceof SkerryError)) throw error
  }
}
