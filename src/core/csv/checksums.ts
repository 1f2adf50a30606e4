import { jsonKind, fieldsIn, oneLine } from '../json.ts'

const DIGITS = 6

/** Limit on the checksums of one entry. They share a cell, which holds 32,767 characters in Excel. */
const MAX_CHECKSUMS = 1000

/** Hashes a field's names and JSON by FNV-1a. Line breaks don't count, since an export drops them. */
export function fieldChecksum(names: readonly string[], value: string): string {
  const text = JSON.stringify(names) + oneLine(value).trim()
  let hash = 0x811c9dc5
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x1000193)
  return (hash >>> 0).toString(36).padStart(DIGITS, '0').slice(-DIGITS)
}

/** Joins the checksums of an entry's data and of its fields, outer ones first. */
export function entryChecksums(data: string): string {
  const fields: [names: string[], value: string][] = [[[], data]]
  for (const [names, value] of fields) {
    if (jsonKind(value) !== 'object') continue
    for (const [name, inner] of fieldsIn(value, MAX_CHECKSUMS - fields.length))
      fields.push([[...names, name], inner])
  }
  return fields.map((field) => fieldChecksum(...field)).join('')
}

/** True if the entry may have had more fields than these checksums cover. */
export function isTruncated(checksums: string): boolean {
  return checksums.length >= MAX_CHECKSUMS * DIGITS
}
