import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { WebSocket } from 'ws'
import type { Env } from '../../../../src/core/env.ts'
import { separated } from '../../../../src/core/protocol/joined.ts'
import type { Filter, Server, ServerOptions } from '../../../../src/index.ts'
import { restoreBackup } from '../../../../src/assembly/restore.ts'
import { scratchDir } from '../../../cli/command.ts'
import { run } from '../../../cli/in-process.ts'
import { tablet } from '../../../client/offline/tablet.ts'
import { tokenOf } from '../../../features/files/scene.ts'
import { tokenFileOf } from '../../../rules/caller.ts'
import { runningNode } from '../../running.ts'

/** One node on SQLite, and its operator. With tokens, the operator is `boss`. */
export class LoneNode {
  server!: Server
  data = scratchDir()
  /** Default: the machine's clocks. */
  env: Env | undefined
  #options: ServerOptions = {}

  static async open(options: ServerOptions = {}): Promise<LoneNode> {
    const node = new LoneNode()
    await node.start(node.data, options)
    return node
  }

  get url(): string {
    return this.server.url
  }

  get state(): Server['state'] {
    return this.server.state
  }

  async start(data = this.data, options = this.#options): Promise<void> {
    await (this.server as Server | undefined)?.close()
    this.data = data
    this.#options = options
    this.server = await runningNode({ memory: false, data, ...options }, this.env)
  }

  startEmpty(options?: ServerOptions): Promise<void> {
    return this.start(scratchDir(), options)
  }

  /** Takes a backup, and returns a function that restores it. */
  async backup(): Promise<() => Promise<void>> {
    const backup = join(scratchDir(), 'backup')
    expect(await this.ask('backup', backup)).toMatchObject({ code: 0 })
    return async () => {
      const data = scratchDir()
      await restoreBackup(backup, data)
      await this.start(data)
    }
  }

  /** Like {@link backup}, but copies the directory of the stopped node. */
  async snapshot(): Promise<() => Promise<void>> {
    const copyOf = (from: string, to = scratchDir()) => {
      cpSync(from, to, { recursive: true })
      return to
    }
    await this.server.close()
    const snapshot = copyOf(this.data)
    await this.start()
    return () => this.start(copyOf(snapshot))
  }

  ask(...words: string[]) {
    return run(
      [...words, '--url', this.url],
      this.#options.tokenFile ? { SKERRY_TOKEN: tokenOf('boss') } : {},
    )
  }

  recover(...flags: string[]) {
    return this.ask('recover', '--devices', ...flags)
  }

  async status(): Promise<string> {
    return (await this.ask('status')).stdout.replace(/\s+/g, ' ')
  }

  async dataAt(path: string): Promise<unknown> {
    return JSON.parse((await this.server.store.read(path))?.data ?? 'null')
  }
}

/** Waits until the next write is later than all so far, although each device measures the node's clock by itself. */
export async function later(): Promise<void> {
  const nowMs = Date.now()
  await expect.poll(() => Date.now()).toBeGreaterThan(nowMs + 40)
}

export const EVERY_VERB = [{ verbs: ['read', 'write', 'delete', 'admin'] }]

/** The options of a node on which Ada has permissions for these paths. */
export const granting = async (paths: string[], verbs = ['read', 'write']) => ({
  tokenFile: await tokenFileOf({ boss: EVERY_VERB, ada: [{ verbs, paths }] }),
})

/** Returns a write filter that gives each new entry its author, and a number that no other call gets. */
export function stamping(keepsRecovered = false): NonNullable<Filter<Stamped>['write']> {
  let calls = 0
  return (_, data, { principal, before, recovery }) => {
    if (recovery && keepsRecovered) return undefined
    const { author = principal, serial = ++calls } = before?.data ?? {}
    return { ...data, author, serial }
  }
}

interface Stamped {
  readonly author?: string
  readonly serial?: number
}

export const keep = ['notes/*']

export const said = (code: number, text: RegExp) => ({
  code,
  stdout: expect.stringMatching(text) as string,
})

/** A node that has started without the one note that its device has. */
export async function emptied(
  options: Parameters<typeof tablet>[0] = {},
  note: unknown = 'a day of work',
) {
  const [node, device] = [await LoneNode.open(), tablet({ keep, ...options })]
  await node.state.set('notes/1', note)
  await device.visit(node)
  await node.startEmpty()
  return { node, device }
}

/** Offers copies as a client of 0.6.0 does, which says neither when it had them nor which it has edited. */
export class SocketWithoutEdits extends WebSocket {
  override send(message: string): void {
    for (const text of separated(message)) {
      const isOffer = text.includes('"op":"recover","path":"offer"')
      super.send(isOffer ? text.replace(/,"(seq|raw|editedUntil|wasReadable)":[^,}]+/g, '') : text)
    }
  }
}
