import type { Command } from 'commander'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Audit } from '../../core/fleet/findings.ts'
import { listed } from '../../core/fleet/format.ts'
import { addRemoteFlags, millisecondsOf, Remote, type RemoteFlags, withQuery } from '../remote.ts'
import { writeErr, writeOut } from '../output.ts'

interface RetireFlags extends RemoteFlags {
  readonly maxWaitMs?: number
}

const POLL_MS = 1000

/** The command gives up on a node that has been away for this long. */
const AWAY_MS = 300_000

export function addRetire(program: Command): void {
  addRemoteFlags(program.command('retire'))
    .description(
      'wait until nothing exists only on a node, so that its machine may go; ask its leader',
    )
    .argument('<node>', 'its id, as skerry status lists it')
    .option(
      '--max-wait-ms <ms>',
      'give up after this long; by default, wait while data is on its way',
      millisecondsOf,
    )
    .action(retire)
}

async function retire(node: string, flags: RetireFlags): Promise<void> {
  const remote = new Remote(flags)
  const endMs = performance.now() + (flags.maxWaitMs ?? Infinity)
  let linkedMs = performance.now()
  for (let told = ''; ; await sleep(POLL_MS)) {
    const text = await remote.text('GET', withQuery('/_skerry/audit', { node }), {
      unhurried: true,
    })
    const audit = JSON.parse(text) as Audit
    if (audit.state === 'clear') {
      writeOut(
        `Nothing exists only on ${node}. Its machine may go, if nobody writes there any more.\n`,
      )
      return
    }
    const nowMs = performance.now()
    if (audit.state !== 'away') linkedMs = nowMs
    const reason = `${node} ${reasonOf(audit)}.`
    const remedy = remedyOf(audit)
    if (remedy !== undefined || nowMs >= endMs || nowMs - linkedMs >= AWAY_MS) {
      writeOut(`Keep the machine: ${reason} ${remedy ?? 'Try again later.'}\n`)
      process.exitCode = 1
      return
    }
    if (reason !== told) writeErr(`Waiting: ${reason}\n`)
    told = reason
  }
}

function reasonOf({ state, onlyHere }: Audit): string {
  if (state === 'away') return 'is not linked, so it is not known what only it has'
  if (state === 'behind') return 'is not in sync yet'
  const parts = onlyHere.map(({ what, path }) =>
    path === undefined ? what : `${what} (as at ${path})`,
  )
  return `has the only copy of ${listed(parts, Infinity)}`
}

/** Returns advice for the operator, if waiting does not help. */
function remedyOf({ onlyHere }: Audit): string | undefined {
  if (onlyHere.length === 0 || onlyHere.some(({ stays }) => !stays)) return undefined
  return 'Waiting does not help. Fix any problems that skerry status reports for it. Move what only it has with a backup, or delete what you don’t need.'
}
