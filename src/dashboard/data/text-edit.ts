import { sizeWords } from '../../core/fleet/format.ts'

/** Matches the start of an entry of a Yjs document. Lists have only truncated JSON, which can't be parsed. */
const YJS_START = /^\{"v":1,"n":\d+,"sealed":(?:true|false),(?:"copy":true,)?"sum":\d+,"update":"/

/**
 * Describes an entry of a Yjs document, whose fields mean nothing to a reader. Undefined for any other value.
 * @param characters the length of the complete JSON text
 */
export function textEditOf(text: string, characters = text.length): string | undefined {
  return YJS_START.test(text) ? `text edit, ${sizeWords(characters)}` : undefined
}
