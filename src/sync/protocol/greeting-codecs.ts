import { type Packable, readCount, readStamp, readText, readTuple } from '../../core/codec.ts'
import type { Position } from '../../store/store.ts'
import type { Codec } from './codec.ts'
import { bothWays } from './sharing.ts'
import type { Offer } from './sharing.ts'

export const hello: Codec<'hello'> = {
  fields: (m) => [
    m.oldest,
    m.newest,
    m.nodeId,
    m.epoch,
    m.run,
    m.durable,
    m.keys,
    m.clock,
    m.window,
    m.previousEpochs,
    m.parts === true,
    ...(m.features ? [m.reports === true, m.features] : m.reports === true ? [true] : []),
    ...(m.offer ? [offerTuple(m.offer, m.keys), m.bounded === true] : []),
    ...(m.offer && m.first ? [m.first] : []),
  ],
  read: ([oldest, newest, nodeId, epoch, run, durable, keys, clock, window, ...later]) => ({
    oldest: readCount(oldest, 'oldest protocol'),
    newest: readCount(newest, 'newest protocol'),
    nodeId: readText(nodeId, 'node id'),
    epoch: readText(epoch, 'epoch'),
    run: readText(run, 'run'),
    durable: durable === true,
    keys: readKeys(keys),
    clock: readStamp(clock, 'clock'),
    window: readCount(window, 'window'),
    previousEpochs: readTuple(later[0], 'former epochs').map((each) => readText(each, 'epoch')),
    // Older nodes omit these fields.
    parts: later[1] === true,
    ...(later[2] === true && { reports: true }),
    ...(later[3] !== undefined && {
      features: readTuple(later[3], 'features').map((each) => readText(each, 'feature')),
    }),
    ...(later[4] !== undefined && { offer: readOffer(later[4], readKeys(keys)) }),
    ...(later[5] === true && { bounded: true }),
    ...(later[6] !== undefined && { first: readKeys(later[6]) }),
  }),
}

/** Encodes an offer without the two-way keys, which the hello already lists. */
function offerTuple({ sends, takes, follows }: Offer, keys: readonly string[]): Packable {
  const further = (offered: readonly string[]) => offered.filter((key) => !keys.includes(key))
  return [further(sends), further(takes), follows]
}

function readOffer(value: unknown, keys: readonly string[]): Offer {
  const [sends = [], takes = [], follows = []] = readTuple(value, 'offer').map(readKeys)
  if (sends.length + takes.length === 0) return bothWays(keys)
  return { sends: [...keys, ...sends], takes: [...keys, ...takes], follows }
}

function readKeys(keys: unknown): string[] {
  return readTuple(keys, 'keys').map((key) => readText(key, 'key'))
}

export const resume: Codec<'resume'> = {
  fields: (m) => [m.positions.map(positionTuple), positionTuple(m.seen)],
  read: ([positions, seen]) => ({
    positions: readTuple(positions, 'positions').map(readPosition),
    seen: readPosition(seen ?? null),
  }),
}

export const stream: Codec<'stream'> = {
  fields: (m) => [m.start, m.resumed, m.horizons, m.doubted],
  read: ([start, resumed, horizons, doubted]) => ({
    start: readCount(start, 'start'),
    resumed: readTuple(resumed, 'resumed').map((flag) => flag === true),
    horizons: readTuple(horizons, 'horizons').map((stamp) => readStamp(stamp, 'horizon')),
    doubted: readTuple(doubted, 'doubted').map((flag) => flag === true),
  }),
}

function positionTuple(at: Position | undefined): Packable {
  return at === undefined ? null : [at.epoch, at.run, at.seq]
}

function readPosition(position: unknown): Position | undefined {
  if (position === null) return undefined
  const [epoch, run, seq] = readTuple(position, 'position')
  return {
    epoch: readText(epoch, 'epoch'),
    run: readText(run, 'run'),
    seq: readCount(seq, 'sequence'),
  }
}
