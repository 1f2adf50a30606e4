import { type ParseError, printParseErrorCode, visit } from 'jsonc-parser'

/** The position and description of a JSON syntax error. */
export interface Fault {
  /** The 1-based line number. */
  readonly line: number
  /** The 1-based column number. */
  readonly column: number
  /** The 0-based offset in the text. */
  readonly at: number
  readonly says: string
}

const MESSAGES: Partial<Record<ReturnType<typeof printParseErrorCode>, string>> = {
  InvalidSymbol: 'expected a value, or a name in double quotes',
  PropertyNameExpected: 'expected a name in double quotes',
  ValueExpected: 'expected a value',
  ColonExpected: 'expected a colon',
  CommaExpected: 'expected a comma or the end of the list',
  CloseBraceExpected: 'expected a comma or }',
  CloseBracketExpected: 'expected a comma or ]',
  EndOfFileExpected: 'expected the end of the JSON',
  InvalidCommentToken: 'JSON has no comments',
  UnexpectedEndOfString: 'this string needs a closing "',
  UnexpectedEndOfNumber: 'this number is incomplete',
  InvalidUnicode: 'a \\u in a string needs four hex digits',
  InvalidEscapeCharacter: 'a \\ in a string is written \\\\',
  InvalidCharacter: 'this string has a control character; a tab is written \\t',
}

/** Finds the first JSON syntax error, if any. Browsers word their own errors differently, some without a position. */
export function faultOf(text: string): Fault | undefined {
  try {
    JSON.parse(text)
    return undefined
  } catch {
    const error = findFirstError(text)
    const at = error?.offset ?? 0
    const before = text.slice(0, at)
    const lineStart = before.lastIndexOf('\n') + 1
    const says = (error && MESSAGES[printParseErrorCode(error.error)]) ?? 'it has a syntax error'
    return { line: before.split('\n').length, column: at - lineStart + 1, at, says }
  }
}

function findFirstError(text: string): Pick<ParseError, 'error' | 'offset'> | undefined {
  let first: Pick<ParseError, 'error' | 'offset'> | undefined
  try {
    visit(
      text,
      { onError: (error, offset) => (first ??= { error, offset }) },
      { disallowComments: true },
    )
  } catch {
    // The parser is recursive, so thousands of open brackets overflow the stack. The text is refused either way.
  }
  return first
}
