import { runThrough } from '../../core/backlog.ts'
import { type Entry, timestampOf } from '../../core/entry.ts'
import type { Env } from '../../core/env.ts'
import { SkerryError } from '../../core/errors.ts'
import { joinFields } from '../../core/json.ts'
import { isObject, type Replacement, unseenFields, valuesOf } from '../../core/merge/merge.ts'
import { covers } from '../../core/path.ts'
import type { ConditionalPermission } from '../../core/query/permission.ts'
import { MAX_BASE_CHARACTERS, parseBase } from '../../core/write-base.ts'
import type { ConflictReport, DeviceConflict } from '../../store/store.ts'
import { queryOf } from '../reads/range.ts'
import type { Rules } from '../rules/rules.ts'
import type { ClientWrite } from './client-write.ts'

// Finds the values that a device has replaced unseen. It compares and reports only what a `get` would show the writer,
// since a checksum could otherwise test guesses of a hidden value.

/** The most that the reports of one answer hold in names and values. */
const MAX_REPORT_CHARACTERS = 1024 * 1024

/** The time that an answer waits for `beforeRead` hooks. Its writes are committed by then. */
const BEFORE_READ_MS = 1000

interface Reader {
  may(verb: 'read' | 'write', path: string): boolean
  conditions?(verb: 'read', path: string): readonly ConditionalPermission[]
}

/** Runs within the commit of the write. */
export function conflictOf(
  rules: Rules,
  write: ClientWrite,
  replacement: Replacement,
): DeviceConflict | undefined {
  const { before, after } = replacement
  if ([before, after, write].some(({ data }) => data && data.length > MAX_BASE_CHARACTERS))
    return undefined
  const base = parseBase(write.base!)
  // A node that is behind the device has values that the device has seen replaced.
  if (base === undefined || timestampOf(before) < base.stamp) return undefined
  const old = readableData(rules, write.by, before)
  if (old === undefined) return undefined
  const result = after.data === null ? null : readableData(rules, write.by, after)
  const patch = write.kind === 'patch' ? write.data : undefined
  const fields = unseenFields(replacement, { base, patch, shown: [old, result ?? after.data] })
  if (fields === undefined) return undefined
  const isWhole = fields.length === 0 || !isObject(after.data)
  const versions = { winner: after, loser: before, ...(!isWhole && { members: fields }) }
  // The write has hidden the entry from its own writer.
  if (result === undefined) return { versions }
  const names = new Set(fields)
  const replaced = isWhole
    ? old
    : joinFields(new Map([...valuesOf(old)].filter(([name]) => names.has(name))))
  return { versions, report: { fields, replaced } }
}

function readableData(rules: Rules, by: Reader | undefined, entry: Entry): string | undefined {
  const { path } = entry
  const anyOf =
    by === undefined || by.may('read', path)
      ? undefined
      : (by.conditions?.('read', path) ?? [])
          .filter(({ paths }) => paths.some((each) => covers(each, path)))
          .map(({ scope }) => scope)
  if (anyOf?.length === 0 || !rules.isOpen(path, 'read')) return undefined
  try {
    const filter = rules.reader(path, anyOf && queryOf({ anyOf }))
    return (filter ? runThrough(filter.showAll([entry]))[0] : entry)?.data ?? undefined
  } catch (error) {
    // A filter that refuses the read is logged, and must not fail the write.
    if (error instanceof SkerryError) return undefined
    throw error
  }
}

/** Serialises the reports that `beforeRead` allows in time. */
export async function reportTexts(
  { rules, env }: { readonly rules: Rules; readonly env: Env },
  reports: ReadonlyMap<ClientWrite, ConflictReport>,
): Promise<[ClientWrite, string][]> {
  const paths = new Set([...reports.keys()].map(({ path }) => path))
  const allowed = new Set<string>()
  await new Promise<void>((resolve) => {
    const cancel = env.setTimer(BEFORE_READ_MS, resolve)
    const asked = [...paths].map((path) => rules.beforeRead(path).then(() => allowed.add(path)))
    void Promise.allSettled(asked).then(cancel).then(resolve)
  })
  let room = MAX_REPORT_CHARACTERS
  const field = (name: string, json: string | undefined): string => {
    if (json === undefined || json.length > room) return ''
    room -= json.length
    return `,"${name}":${json}`
  }
  return [...reports]
    .filter(([{ path }]) => allowed.has(path))
    .map(([write, { fields, replaced }]) => {
      const details =
        field('fields', fields && JSON.stringify(fields)) + field('replaced', replaced)
      return [write, `{"path":${JSON.stringify(write.path)}${details}}`]
    })
}
