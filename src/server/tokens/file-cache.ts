import type { TokenFile } from './schema.ts'
import { parseTokenFile } from './token-file.ts'

/** Remembers the last valid token file, so that a node parses neither before nor after an edit of its own. */
export class TokenFileCache {
  last: { readonly text: string; readonly file: TokenFile } | undefined

  /** @throws Error that describes the first mistake */
  parse(text: string): TokenFile {
    if (this.last?.text !== text) this.last = { text, file: parseTokenFile(text, this.last?.file) }
    return this.last.file
  }
}
