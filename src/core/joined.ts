// Texts of one turn travel in one message, because each message costs both sides more than a short text does: their
// lengths, a line feed, and the texts. A text alone is sent as it is; none begins with two numbers.

/** The most texts that one message joins. */
export const MAX_JOINED = 100

/** A message is closed once its texts have so many characters. */
const MAX_CHARACTERS = 64 * 1024

/** Bounded, since a regular expression overflows the stack at millions of repetitions. */
const LENGTHS = /^\d+(?: \d+){1,100}\n/

/** Texts that are to leave together. */
export class Joining {
  readonly #send: (message: string) => void
  #texts: string[] = []
  #characters = 0

  constructor(send: (message: string) => void) {
    this.#send = send
  }

  get isEmpty(): boolean {
    return this.#texts.length === 0
  }

  /** Adds a text; the message leaves early if it is full. */
  add(text: string): void {
    this.#texts.push(text)
    this.#characters += text.length
    if (this.#texts.length === MAX_JOINED || this.#characters >= MAX_CHARACTERS) this.flush()
  }

  /** Sends what was added. */
  flush(): void {
    const texts = this.#texts
    if (texts.length === 0) return
    this.#texts = []
    this.#characters = 0
    if (texts.length === 1) return this.#send(texts[0]!)
    this.#send(`${texts.map(({ length }) => length).join(' ')}\n${texts.join('')}`)
  }
}

/** The texts of a message; more than {@link MAX_JOINED} are left as they came, which is no text that anybody sends. */
export function separated(message: string): string[] {
  const head = LENGTHS.exec(message)?.[0]
  const lengths = head?.split(' ').map(Number) ?? []
  if (head === undefined || lengths.length > MAX_JOINED) return [message]
  let at = head.length
  return lengths.map((length) => message.slice(at, (at += length)))
}
