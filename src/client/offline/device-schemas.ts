import type { HiddenFields } from '../../core/protocol/hidden-fields.ts'
import type { DeviceReads } from '../find.ts'
import type { Draft } from '../writes.ts'

/** What a device knows of the node's schemas, if it has a model. */
export interface DeviceSchemas {
  /** Applies a merge patch as the node does, which stores null in a required field that allows it. */
  applyPatch(path: string, target: unknown, patch: unknown): unknown
  /** Checks writes by themselves. If one looks wrong, returns the check against the device's copy. */
  inspect(drafts: readonly Draft[]): Inspection | undefined
}

/** @throws SKERRY_SCHEMA_VIOLATED */
export type Inspection = (
  find: DeviceReads['find'],
  getHidden: () => HiddenFields | undefined,
) => Promise<void>
