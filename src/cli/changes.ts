import { jsonElements, jsonMembers } from '../core/json.ts'
import { millisecondsAt } from './moment.ts'
import { type Remote, withQuery } from './remote.ts'

/** Flags that select changes by node, author and time. */
export interface ChangesFlags {
  readonly origin?: string
  readonly by?: string
  readonly since?: string
  readonly json?: true
}

const UNIT_MS: Readonly<Record<string, number>> = {
  ...{ m: 60_000, h: 3_600_000, d: 86_400_000, w: 604_800_000 },
}

/**
 * Prints the matching changes, page by page.
 * @param row formats a version as table cells
 */
export async function printChanges(
  remote: Remote,
  key: string | undefined,
  { origin, by, since, json }: ChangesFlags,
  row: (version: string) => string[],
): Promise<void> {
  const from = since === undefined ? undefined : String(BigInt(timeOf(since)) * 1_000_000n)
  let after: string | undefined
  let count = 0
  do {
    const target = withQuery('/_skerry/changes', { key, origin, by, since: from, after })
    const answer = await (await remote.ask('GET', target)).text()
    const members = jsonMembers(answer)
    const changes = jsonElements(members.get('changes')!)
    const lines = changes.map((text) => {
      const path = JSON.parse(jsonMembers(text).get('path')!) as string
      return [path, ...row(text)].join('\t')
    })
    if (json === true) process.stdout.write(`${answer}\n`)
    else if (lines.length > 0) process.stdout.write(`${lines.join('\n')}\n`)
    count += lines.length
    after = members.get('next')
  } while (after !== undefined)
  if (count > 0 || json === true) return
  const writer = [by, origin].filter((name) => name !== undefined).join(' at ')
  const when = since === undefined ? '' : ` since ${since}`
  process.stderr.write(`Nothing was written${writer && ` by ${writer}`}${when}.\n`)
}

/** Parses `24h`, `7d` or a local date such as `2026-01-31` into Unix milliseconds. */
function timeOf(text: string): number {
  const [, count, unit] = /^(\d{1,6})([mhdw])$/.exec(text) ?? []
  if (unit !== undefined) return Date.now() - Number(count) * UNIT_MS[unit]!
  return millisecondsAt('--since', text, '24h or 7d')
}
