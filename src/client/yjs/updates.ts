import * as Y from 'yjs'
import { crc32 } from '../../core/crc32.ts'
import { clientError } from '../error.ts'

const FOREIGN_IDS =
  "it has content with another Y.Doc's client id, which each device would add again; fill its argument directly, " +
  'as by prosemirrorJSONToYXmlFragment(schema, json, doc.getXmlFragment(name)), or apply fixed bytes before making the provider'

export function docOf(updates: readonly Uint8Array[], gc = true): Y.Doc {
  const doc = new Y.Doc({ gc })
  doc.transact(() => updates.forEach((update) => Y.applyUpdateV2(doc, update)))
  return doc
}

/** Returns the changes that the document has and the updates lack, if any. */
export function missingFrom(updates: readonly Uint8Array[], doc: Y.Doc): Uint8Array | undefined {
  const known = docOf(updates)
  const difference = Y.encodeStateAsUpdateV2(doc, Y.encodeStateVector(known))
  // A difference always lists all deletions, so only applying it shows whether it has news.
  let hasNews = false
  known.on('update', () => (hasNews = true))
  Y.applyUpdateV2(known, difference)
  return hasNews ? difference : undefined
}

/** True if updates wait for earlier ones. Yjs has no documented way to ask; provider.test.ts checks this one. */
export function hasGap({ store }: Y.Doc): boolean {
  return Boolean(store.pendingStructs ?? store.pendingDs)
}

/** Lists the typed strings of the updates that wait for earlier ones. */
export function listWaitingStrings({ store }: Y.Doc): string[] {
  const structs = store.pendingStructs ? Y.decodeUpdateV2(store.pendingStructs.update).structs : []
  return structs.flatMap((struct) =>
    struct instanceof Y.Item && struct.content instanceof Y.ContentString ? struct.content.str : [],
  )
}

/** Call it before Yjs collects the deleted content, as in the event `afterTransaction`. */
export function onlyDeletesFormats(transaction: Y.Transaction): boolean {
  const { beforeState, afterState, deleteSet } = transaction
  if ([...afterState].some(([client, clock]) => beforeState.get(client) !== clock)) return false
  let areFormats = deleteSet.clients.size > 0
  Y.iterateDeletedStructs(transaction, deleteSet, (struct) => {
    areFormats &&= struct instanceof Y.Item && struct.content instanceof Y.ContentFormat
  })
  return areFormats
}

/** Makes the same update on every device. Its Yjs client id is a hash, since different content must not share one. */
export function initialUpdate(fill: (doc: Y.Doc) => unknown, attached: Y.Doc): Uint8Array {
  const invalid = (why: string) => clientError('CLIENT_OPTION_INVALID', 'initial', why)
  const before = Y.snapshot(attached)
  const madeBy = (clientID: number): Uint8Array => {
    const doc = Object.assign(new Y.Doc(), { clientID })
    const result = doc.transact(() => fill(doc))
    if (result instanceof Promise) throw invalid('it must not be async; load the content first')
    const isContent =
      (typeof result === 'string' && result !== '') ||
      result instanceof Uint8Array ||
      (result instanceof Y.Doc && result !== doc)
    if (
      (isContent && Y.snapshot(doc).sv.size === 0) ||
      !Y.equalSnapshots(before, Y.snapshot(attached))
    )
      throw invalid('it must fill the Y.Doc that it gets as its argument')
    return Y.encodeStateAsUpdateV2(doc)
  }
  const id = crc32(madeBy(0))
  const update = madeBy(id)
  if (Y.decodeUpdateV2(update).structs.some((each) => each.id.client !== id))
    throw invalid(FOREIGN_IDS)
  if (crc32(madeBy(0)) !== id) throw invalid('it must make the same content each time')
  return update
}
