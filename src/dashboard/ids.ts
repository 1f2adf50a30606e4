const GENERATED_ID = /(?<![\w/-])([\da-f]{8})[\da-f]{24}(?![\w/-])/g

/** Shortens the generated node ids in a name or sentence. Not for commands, which need the whole id. */
export function shortIds(text: string): string {
  return text.replace(GENERATED_ID, '$1')
}
