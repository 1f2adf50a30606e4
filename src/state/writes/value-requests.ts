import { messageOf, skerryErrorFrom } from '../../core/errors.ts'
import { conditionMistake, deleteMistake } from '../../core/mistakes/arguments.ts'
import { refuseMistake } from '../../core/mistakes/refuse.ts'
import { jsonOf, snapshotOf } from '../../core/value.ts'
import { ofItem } from './batch.ts'
import { CHECKS_PATCH, FROM_VALUES } from './checks.ts'
import type { Condition } from './version.ts'
import type { Matching, PatchForm, WriteRequest } from './writing.ts'

// Turns writes of plain values into requests with JSON text.

/** One write of a batch. */
export type ValueWrite =
  | ({ readonly op: 'set' | 'add'; readonly path: string; readonly data: unknown } & Condition)
  | { readonly op: 'push'; readonly path: string; readonly data: unknown }
  | ({ readonly op: 'patch'; readonly path: string; readonly data: unknown } & Condition & {
        /** The format of the patch. Default `merge-patch`, as in `skerry/client`. */
        readonly form?: PatchForm
      })
  | ({ readonly op: 'delete'; readonly path: string } & Condition & Matching)

export function jsonText(value: unknown): string {
  try {
    return jsonOf(value)
  } catch (error) {
    throw skerryErrorFrom(error, 'VALUE_INVALID', messageOf(error))
  }
}

/** Chooses the format of a patch. It is checked for mistakes unless the caller has named one. */
export function formOf(form: PatchForm | undefined) {
  return { form: form ?? 'merge-patch', [CHECKS_PATCH]: !form, [FROM_VALUES]: true }
}

export function requestOf(write: ValueWrite, item: number): WriteRequest {
  try {
    refuseMistake(conditionMistake(write))
    if (write.op === 'delete') {
      refuseMistake(deleteMistake(write.path, write))
      return snapshotOf(write)
    }
    const data = jsonText(write.data)
    if (write.op === 'add') return { ...write, op: 'patch', data, form: 'add' }
    if (write.op !== 'patch') return { ...write, op: write.op, data, [FROM_VALUES]: true }
    return { ...write, data, ...formOf(write.form) }
  } catch (error) {
    throw ofItem(item, error)
  }
}
