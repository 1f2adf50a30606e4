import { plainIssues, type SchemaIssue } from '../core/issues.ts'
import type { Declared } from '../core/model.ts'
import { findStoredNulls, setNull } from '../core/nulls.ts'
import { matches } from '../core/path.ts'
import { listHiddenWithin } from '../core/protocol/hidden-fields.ts'
import { namesOf } from '../core/query/field-name.ts'
import { ClientError } from './error.ts'
import type { DeviceSchemas } from './offline/device-schemas.ts'
import { mergePatched } from './offline/merge-patch.ts'
import { type Draft, jsonText } from './writes.ts'

// A device must refuse no write that the node would take. So whatever it can't judge passes.

/** Gives a device the schemas of a model. */
export function createSchemas(entries: Readonly<Record<string, Declared>>): DeviceSchemas {
  /** Of several schemas, the node picks the most specific. A device then has none. */
  function findDeclared(path: string): Declared | undefined {
    const found = Object.entries(entries).filter(
      ([glob, { schema }]) => schema && matches(glob, path),
    )
    return found.length === 1 ? found[0]![1] : undefined
  }

  function applyPatch(path: string, target: unknown, patch: unknown): unknown {
    const data = mergePatched(target, patch, false)
    const findPaths = (each: unknown) => findIssues(findDeclared(path), each).map((one) => one.path)
    for (const field of findStoredNulls(patch, jsonText(data), findPaths)) setNull(data, field)
    return data
  }

  /**
   * Lists the issues of the data that a write leaves. A patch is partial.
   * @param isPartial true to list only those in the fields that the write names
   */
  function listIssues(
    { op, path, data }: Draft,
    before?: unknown,
    isPartial?: boolean,
  ): SchemaIssue[] {
    const isPatch = op === 'patch'
    const isWritten = (issue: SchemaIssue) =>
      issue.path.reduce((part, key) => (part as Record<string, unknown>)?.[key], data) !== undefined
    return findIssues(findDeclared(path), isPatch ? applyPatch(path, before, data) : data).filter(
      (issue) => !(isPatch || isPartial) || isWritten(issue),
    )
  }

  return {
    applyPatch,
    inspect(drafts) {
      // A batch that deletes may move an entry, whose copy gets the fields that a read filter hides.
      const checked = drafts.some(({ op }) => op === 'delete') ? /^patch$/ : /^(set|push|patch)$/
      const suspects = drafts.filter(
        (draft) =>
          checked.test(draft.op) &&
          findDeclared(draft.path)?.check !== false &&
          listIssues(draft).length > 0 &&
          // A later write of the batch builds on an earlier one, which the device's copy lacks.
          (draft.op === 'push' || drafts.find(({ path }) => path === draft.path) === draft),
      )
      if (suspects.length === 0) return undefined
      return async (find, getHidden) => {
        for (const draft of suspects) {
          const { op, path } = draft
          const declared = findDeclared(path)!
          const found = op === 'push' ? [] : await find(path)
          const before = found?.[0]
          if (op === 'patch' && !before) continue
          // The values of a newer version of the app must stop no edit.
          const known = jsonText(before ? findIssues(declared, before.data) : [])
          const unseen = [...listHiddenWithin(getHidden(), path), ...listMigrated(declared)]
          // An unknown entry may have fields that a read filter hides, which a `set` keeps.
          const issues = listIssues(draft, before?.data, !found).filter(
            (issue) =>
              !known.includes(jsonText(issue)) &&
              !unseen.some((name) => name === (issue.path[0] ?? name)),
          )
          const first = issues[0]
          if (!first) continue
          throw new ClientError({
            code: 'SKERRY_SCHEMA_VIOLATED',
            status: 400,
            message: `'${path}' doesn't fit its schema at '${first.path.join('.')}': ${first.message}`,
            issues,
          })
        }
      }
    },
  }
}

/** Leaves a JSON Schema, and a check that throws or is asynchronous, to the node, which reports its errors. */
function findIssues(declared: Declared | undefined, data: unknown): SchemaIssue[] {
  try {
    const outcome = declared?.schema?.['~standard']?.validate(data) ?? {}
    if (!('then' in outcome)) return plainIssues(outcome.issues ?? [])
    outcome.catch(() => undefined)
  } catch {
    // The node runs the same check, and reports this error.
  }
  return []
}

/** Lists the top-level fields that the node may fill in or drop before it applies the schema. */
function listMigrated({ migrations = [] }: Declared): string[] {
  return migrations
    .flatMap((step) => ('drop' in step ? step.drop : [step.to, step.from ?? step.to]))
    .map((field) => namesOf(field)[0]!)
}
