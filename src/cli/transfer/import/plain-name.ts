/** Reduces a name to what is left without case and spacing. */
export function plainName(name: string): string {
  return name.toLowerCase().replace(/[\s\p{Cf}]/gu, '')
}
