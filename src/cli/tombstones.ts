import type { Command } from 'commander'
import { addRemoteFlags, Remote, type RemoteFlags } from './remote.ts'
import { addWithheld } from './withheld.ts'

export function addTombstones(program: Command): void {
  addRemoteFlags(program.command('forget'))
    .description("say that a node won't come back, so that no tombstone waits for it")
    .argument('<node>', 'its id, as skerry status lists it')
    .action(forget)
  addWithheld(program)
}

async function forget(node: string, flags: RemoteFlags): Promise<void> {
  const body = JSON.stringify({ node })
  await (await new Remote(flags).ask('POST', '/_skerry/forget', { body })).text()
  process.stdout.write(`${node} is forgotten. Nothing waits for it any more.\n`)
}
