// Parses the flags that say how a text file is written.
import { InvalidArgumentError, Option } from 'commander'

export function delimiterNamed(text: string): string {
  if (text === 'tab' || text === '\\t') return '\t'
  if (/^[^"\r\n]$/u.test(text)) return text
  throw new InvalidArgumentError("give one character, such as ';', or the word tab.")
}

export function quoteOption(): Option {
  const help = 'of CSV: whether quotation marks enclose fields; with none, they are text'
  return new Option('--quote <kind>', help).choices(['double', 'none'])
}

export const TRIM_FLAG = ['--trim', 'of CSV: drop the spaces that align its columns'] as const

export function list(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, ...text.split(',').map((name) => name.trim())]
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
