import type { Entry } from '../../core/entry.ts'
import { SkerryError } from '../../core/errors.ts'
import { joinFields } from '../../core/json.ts'
import { applyAddition, isObject, isSame, Preview, valuesOf } from '../../core/merge/merge.ts'
import type { TimeSlice } from '../../core/time-slice.ts'
import { omitHidden } from '../rules/hidden-fields.ts'
import type { ClientWrite } from './client-write.ts'
import { PatchEdit } from './patch-edit.ts'
import { applyMergePatch } from './merge.ts'

/** An entry with the writes of a device that another node has confirmed, and that have not come here yet. */
export interface Previewed {
  /** The places of those writes among the ones that were asked about. */
  readonly lacks: readonly number[]
  readonly data: string | null
}

/**
 * Computes an entry's visible data after these writes. Returns undefined if it already has them all.
 * @param shown the data that the read filters show. Fields that they hide or change stay as shown.
 * @param hidden the fields that permissions hide
 */
export async function previewed(
  stored: Entry,
  { shown, hidden }: { readonly shown: string; readonly hidden: readonly string[] },
  writes: readonly ClientWrite[],
  slice: TimeSlice,
): Promise<Previewed | undefined> {
  const preview = new Preview(stored, writes[0]!.stamp)
  const lacks: number[] = []
  for (const [place, write] of writes.entries()) {
    if (slice.isOver) await slice.next()
    if (isLacking(preview, stored, write)) lacks.push(place)
  }
  if (lacks.length === 0) return undefined
  const data = preview.data && omitHidden(preview.data, hidden)
  if (data === null || shown === omitHidden(stored.data!, hidden)) return { lacks, data }
  if (!isObject(shown) || !isObject(data)) return undefined
  const [values, before, after] = [valuesOf(shown), valuesOf(stored.data), valuesOf(data)]
  for (const [name, value] of values) {
    if (!isSame(value, before.get(name), shown)) continue
    if (after.has(name)) values.set(name, after.get(name)!)
    else values.delete(name)
  }
  return { lacks, data: joinFields(values) }
}

function isLacking(preview: Preview, stored: Entry, write: ClientWrite): boolean {
  const { kind, stamp, data } = write
  if (kind === 'set' || kind === 'delete')
    return preview.replace(stamp, kind === 'set' ? data : null)
  try {
    const patch = new PatchEdit({ data, form: kind === 'add' ? kind : 'merge-patch' }, true)
    const edit = patch.of(stored)
    if (edit === undefined) return false
    return preview.edit(stamp, edit, (object) => {
      const patched = (kind === 'add' ? applyAddition : applyMergePatch)(object, data)
      patch.check(stored, patched)
      return patched
    })
  } catch (error) {
    // A write that does not fit this version, such as an addition to a text, will not show in the merged one either.
    if (error instanceof SkerryError) return false
    throw error
  }
}
