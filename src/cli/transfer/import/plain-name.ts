/** Normalises a name, so that case and spacing don't matter. */
export function plainName(name: string): string {
  return name.toLowerCase().replace(/[\s\p{Cf}]/gu, '')
}
