// Parses the flags that say how a text file is written.
import { InvalidArgumentError } from 'commander'

export function delimiterNamed(text: string): string {
  if (text === 'tab' || text === '\\t') return '\t'
  if (/^[^"\r\n]$/u.test(text)) return text
  throw new InvalidArgumentError("give one character, such as ';', or the word tab.")
}

export function encodingNamed(text: string): string {
  try {
    return new TextDecoder(text).encoding
  } catch {
    throw new InvalidArgumentError(
      'give one such as utf-16, windows-1250, windows-1252 or shift_jis.',
    )
  }
}
