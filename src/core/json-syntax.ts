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

/** The error message for each kind of expected token. */
const EXPECTED = {
  value: 'expected a value',
  element: 'expected a value or ]',
  name: 'expected a name in double quotes',
  member: 'expected a name in double quotes or }',
  colon: 'expected a colon',
  comma: 'expected a comma or the end of the list',
  end: 'expected the end of the JSON',
} as const
type Expected = keyof typeof EXPECTED

const SPACE = /[ \t\n\r]*/y
const PLAIN = /(?:-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null)(?![\w.+-])/y
const ESCAPE = /\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4})/y

/** Finds the first JSON syntax error, if any. Browsers word their own errors differently, some without a position. */
export function faultOf(text: string): Fault | undefined {
  try {
    JSON.parse(text)
    return undefined
  } catch {
    const { at, says } = new Scan(text).fault()
    const before = text.slice(0, at)
    const lineStart = before.lastIndexOf('\n') + 1
    return { line: before.split('\n').length, column: at - lineStart + 1, at, says }
  }
}

class Scan {
  readonly #text: string
  /** The closing brackets of open objects and lists, the innermost last. */
  readonly #open: string[] = []
  #expected: Expected = 'value'
  #at = 0
  #says: string | undefined

  constructor(text: string) {
    this.#text = text
  }

  fault(): Pick<Fault, 'at' | 'says'> {
    do this.#pass(SPACE)
    while (this.#at < this.#text.length && this.#step(this.#text[this.#at]!))
    return { at: this.#at, says: this.#says ?? EXPECTED[this.#expected] }
  }

  /** Consumes the JSON token that starts with the character `mark`. Returns false on a syntax error. */
  #step(mark: string): boolean {
    switch (this.#expected) {
      case 'value':
      case 'element':
        return this.#value(mark)
      case 'name':
      case 'member':
        if (mark === '}' && this.#expected === 'member') return this.#close()
        return mark === '"' && this.#string('colon')
      case 'colon':
        return mark === ':' && this.#next('value')
      case 'comma':
        if (mark === this.#open.at(-1)) return this.#close()
        return mark === ',' && this.#next(this.#open.at(-1) === '}' ? 'name' : 'value')
      case 'end':
        return false
    }
  }

  #value(mark: string): boolean {
    if (mark === ']' && this.#expected === 'element') return this.#close()
    if (mark === '"') return this.#string(this.#after())
    if (mark === '{' || mark === '[') {
      this.#open.push(mark === '{' ? '}' : ']')
      return this.#next(mark === '{' ? 'member' : 'element')
    }
    if (!this.#pass(PLAIN)) return false
    this.#expected = this.#after()
    return true
  }

  #after(): Expected {
    return this.#open.length === 0 ? 'end' : 'comma'
  }

  #close(): boolean {
    this.#open.pop()
    return this.#next(this.#after())
  }

  #next(expected: Expected): boolean {
    this.#at++
    this.#expected = expected
    return true
  }

  #string(expected: Expected): boolean {
    const start = this.#at++
    for (; this.#at < this.#text.length; this.#at++) {
      const one = this.#text[this.#at]!
      if (one === '"') return this.#next(expected)
      if (one < ' ') return this.#refuse('the string before this needs a closing "')
      if (one !== '\\') continue
      if (!this.#pass(ESCAPE)) return this.#refuse('a \\ in a string is written \\\\')
      this.#at--
    }
    this.#at = start
    return this.#refuse('this string needs a closing "')
  }

  #refuse(says: string): false {
    this.#says = says
    return false
  }

  #pass(pattern: RegExp): boolean {
    pattern.lastIndex = this.#at
    if (!pattern.test(this.#text)) return false
    this.#at = pattern.lastIndex
    return true
  }
}
