import { CLIENT_ORIGIN } from './author.ts'
import { isRecord } from './value.ts'
import { deviceOf } from './write-base.ts'

/**
 * Precedes the path of a call on its way from a client. The mark makes the rest of an offline client's batch a guess.
 * It is a reserved path, so a node that does not know actions refuses the call, instead of storing it as data.
 */
export const CALL_MARK = '_skerry/call/'

/** Returns the path of a call without its mark; undefined if it has none. */
export function unmarked(path: string): string | undefined {
  return path.startsWith(CALL_MARK) ? path.slice(CALL_MARK.length) : undefined
}

/** The circumstances of the call of an action. */
export interface ActionCall {
  /** The path of the call without its id, such as `companies/acme/book`. */
  readonly parent: string
  /** The caller's id or the name of their token; undefined without a token, and for calls in the node's process. */
  readonly principal: string | undefined
  /** A new id, which is the same in the guess and on the node. No caller can choose it. */
  readonly id: string
  /** The time of the call in milliseconds, the same in the guess and on the node. An offline client can backdate it. */
  readonly calledAt: number
  /** The present time of whoever runs the function, in milliseconds. Judge deadlines and prices by it. */
  readonly now: number
  /** Refuses the call for good, by throwing SKERRY_ACTION_REFUSED. The caller gets `why` as its message. */
  readonly refuse: (why: string) => never
}

/** What the function of an action returns: its writes, perhaps with a result for its caller. */
export type Returned<Writes, Result = unknown> =
  Writes | { readonly writes: Writes; readonly result?: Result }

/** Takes anything but `{ writes, result }` for the writes, whose check then names the mistake. */
export function splitReturned(returned: unknown): { writes?: unknown; result?: unknown } {
  const isNamed =
    isRecord(returned) && Object.keys(returned).every((key) => /^(writes|result)$/.test(key))
  return isNamed ? returned : { writes: returned }
}

/** Computes the `id` of a call. It is a hash, so that no caller can name an entry that exists. */
export function computeCallId(path: string, hash: (text: string) => string): string {
  return hash(`call\n${path}`).slice(0, 24)
}

/** Reads the time in milliseconds with which a device's call begins its last segment, as a pushed path does. */
export function readCallTime(path: string): number | undefined {
  const [, hex] = /\/([\da-f]{16})[\da-f]+$/.exec(path) ?? []
  return hex === undefined ? undefined : Number(BigInt(`0x${hex}`) / 1_000_000n)
}

/** Begins the origin of an effect. The time of its call follows in 16 hex digits, and then the id of the client. */
const EFFECT_ORIGIN = `${CLIENT_ORIGIN}call`

/** Returns the origin of the effects of a device's call. */
export function effectOrigin(origin: string, stamp: bigint): string {
  return EFFECT_ORIGIN + stamp.toString(16).padStart(16, '0') + origin.slice(CLIENT_ORIGIN.length)
}

export function isEffectOrigin(origin: string): boolean {
  return origin.startsWith(EFFECT_ORIGIN)
}

/**
 * True if `effect` is the origin of a call that a device has made before this write. A client id delivers in order.
 * But each retry has a new id, so across ids only the times tell.
 */
export function isOfEarlierCall(effect: string, write: { origin: string; stamp: bigint }): boolean {
  if (!isEffectOrigin(effect) || deviceOf(effect) !== deviceOf(write.origin)) return false
  // The times have equal lengths, so they compare as texts.
  const own = effectOrigin(write.origin, write.stamp)
  return effect.endsWith(write.origin.slice(CLIENT_ORIGIN.length)) || effect < own
}

export function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/'))
}
