import { isRecord } from '../../core/value.ts'
import type { DeviceSchemas } from './device-schemas.ts'

/** Applies a merge patch (RFC 7396). If `adds` is true, numbers are added instead of replaced. */
export function mergePatched(target: unknown, patch: unknown, adds: boolean): unknown {
  if (adds && typeof target === 'number') return +(target + Number(patch)).toFixed(9)
  if (!isRecord(patch)) return patch
  const merged = new Map(Object.entries(isRecord(target) ? target : {}))
  for (const [name, value] of Object.entries(patch)) {
    if (value === null) merged.delete(name)
    else merged.set(name, mergePatched(merged.get(name), value, adds))
  }
  return Object.fromEntries(merged)
}

/** Applies a merge patch to the data at a path, by its schema if the device knows that. */
export function applyPatch(
  { path, data }: { readonly path: string; readonly data?: unknown },
  target: unknown,
  schemas: DeviceSchemas | undefined,
): unknown {
  return schemas ? schemas.applyPatch(path, target, data) : mergePatched(target, data, false)
}
