import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { generateX25519Identity, identityToRecipient } from 'age-encryption'
import { expect } from 'vitest'
import type { Header } from '../../../src/features/backup/continuous/catalog.ts'
import type { BackupOptions, Server, ServerOptions } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { logbook } from '../../server/logbook.ts'
import { runningNode } from '../../server/running.ts'
import { SkippingClock } from '../../state/feed/scene.ts'
import { findingsOf } from './scene.ts'

/** A node with a continuous backup, by default in a folder, and a clock that the test moves. */
export class SendingNode {
  readonly to: string
  readonly clock = new SkippingClock()
  readonly log = logbook()
  data = scratchDir()
  server!: Server

  constructor(to = join(scratchDir(), 'bucket')) {
    this.to = to
  }

  async start(backup: BackupOptions = {}, more: ServerOptions = {}): Promise<this> {
    await (this.server as Server | undefined)?.close()
    const options = { memory: false, data: this.data, logger: this.log.logger, ...more }
    this.server = await runningNode(
      { ...options, backup: { to: this.to, ...backup } },
      this.clock.env,
    )
    return this
  }

  /** Moves the clock until the backup has every write. */
  async sent(): Promise<this> {
    const advance = () => {
      const { behindMs } = this.server.status().backupState!
      if (behindMs! > 0) this.clock.skip(500)
      return behindMs
    }
    await expect.poll(advance, { interval: 10 }).toBe(0)
    return this
  }

  /** Writes an entry, and resolves to the time at which the backup has it. */
  async save(path: string, data: unknown): Promise<string> {
    await this.server.state.set(path, data)
    await this.sent()
    return new Date(Number(this.clock.env.now() / 1_000_000n)).toISOString()
  }

  async takeBase(): Promise<Response> {
    return fetch(`${this.server.url}/_skerry/backup/now`, { method: 'POST' })
  }

  /** Lists the objects in the folder whose names match. A draft is none yet, and is about to be renamed. */
  objects(pattern = /./): string[] {
    return readdirSync(this.to, { recursive: true, withFileTypes: true })
      .flatMap((entry) => (entry.isFile() ? join(entry.parentPath, entry.name) : []))
      .filter((path) => pattern.test(path) && !path.endsWith('.draft'))
      .sort()
  }

  get bases(): string[] {
    return this.objects(/base-.*\.json$/)
  }

  get segments(): string[] {
    return this.objects(/\/log\//)
  }

  /** Stops the node so that its next start takes a base, as after a crash. */
  async stopUncleanly(): Promise<void> {
    await this.server.close()
    rmSync(join(this.data, 'backup.mark'))
  }

  readonly findings = (): string => findingsOf(this.server)
}

/** Restores into a new directory. `open` starts a node there that sends nothing. */
export async function restoreFrom(
  from: string,
  flags: string[] = [],
  env: Record<string, string> = {},
) {
  const data = join(scratchDir(), 'node')
  const ending = await run(['restore', from, '--data', data, ...flags], env)
  const open = (options: ServerOptions = {}) => {
    expect(ending).not.toMatchObject({ stdout: '' })
    return runningNode({ memory: false, data, ...options })
  }
  const read = async (path: string) => (await (await open()).state.get(path))?.data
  return { ...ending, data, open, read }
}

export async function createKeyPair() {
  const secret = await generateX25519Identity()
  const identity = join(scratchDir(), 'backup.key')
  writeFileSync(identity, secret)
  return { identity, encryptTo: await identityToRecipient(secret) }
}

export const listWaits = (node: SendingNode) =>
  node.objects(/run\.json$/).map((file) => (JSON.parse(readFileSync(file, 'utf8')) as Header).wait)
