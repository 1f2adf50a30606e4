import { expect } from 'vitest'
import type { Logger } from '../../src/index.ts'

export type LogLine = [level: keyof Logger, message: string, fields: object]

/** A logger, and the lines that it has taken. */
export function logbook(): { logger: Logger; lines: LogLine[] } {
  const lines: LogLine[] = []
  const at = (level: keyof Logger) => (fields: object, message: string) =>
    void lines.push([level, message, fields])
  return { logger: { info: at('info'), warn: at('warn'), error: at('error') }, lines }
}

/** Matches any text that contains `part`. */
export function containing(part: string): string {
  return expect.stringContaining(part) as string
}
