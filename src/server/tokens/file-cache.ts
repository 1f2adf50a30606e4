import { repeatedNames } from '../access/repeated-names.ts'
import type { TokenFile } from './schema.ts'
import { parseTokenFile } from './token-file.ts'

interface CheckedText {
  readonly text: string
  readonly file: TokenFile
  /** The warnings of {@link repeatedNames}. */
  readonly repeats: string[]
}

/** Remembers the last valid token file, so that a node parses neither before nor after an edit of its own. */
export class TokenFileCache {
  last: CheckedText | undefined

  /** @throws Error that describes the first mistake */
  parse(text: string): CheckedText {
    if (this.last?.text === text) return this.last
    const file = parseTokenFile(text, this.last?.file)
    return (this.last = { text, file, repeats: repeatedNames(text, 'the token file') })
  }
}
