// Sealed rows have databases, locks and channels of their own. Tabs of earlier releases would take them for writes.

export function encryptedName(name: string): string {
  return name.replace(/^skerry /, 'skerry-encrypted ')
}

export function plainName(name: string): string {
  return name.replace(/^skerry-encrypted /, 'skerry ')
}
