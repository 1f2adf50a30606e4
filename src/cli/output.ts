import { once } from 'node:events'

/** Prints a line on stdout, with backpressure. */
export async function print(line: string): Promise<void> {
  if (!process.stdout.write(`${line}\n`)) await once(process.stdout, 'drain')
}

/** `1, 'entry', 'entries'` → `1 entry`. */
export function count(n: number, one: string, many = `${one}s`): string {
  return `${n} ${n === 1 ? one : many}`
}
