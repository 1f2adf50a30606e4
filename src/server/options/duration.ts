const UNIT_MS = { s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 }

/** A whole number with its unit, such as `90d`. */
export const DURATION = /^[1-9]\d{0,6}[smhd]$/

/** Converts a text that matches {@link DURATION}. */
export function durationMs(text: string): number {
  return parseInt(text) * UNIT_MS[text.at(-1) as keyof typeof UNIT_MS]
}
