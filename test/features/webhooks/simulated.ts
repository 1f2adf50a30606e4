import { FairSemaphore } from '../../../src/core/fair-semaphore.ts'
import { WebhookMemory } from '../../../src/features/webhooks/memory.ts'
import { Query } from '../../../src/core/query/query.ts'
import type { Where } from '../../../src/core/query/options.ts'
import { MessageIds } from '../../../src/features/webhooks/ids.ts'
import { StoredPosition } from '../../../src/features/webhooks/position.ts'
import { findingsOf } from '../../../src/features/webhooks/status.ts'
import { Webhook } from '../../../src/features/webhooks/webhook.ts'
import { invalid } from '../../../src/server/options/kinds.ts'
import { State } from '../../../src/state/state.ts'
import { LocalStore } from '../../../src/store/local.ts'
import { MemoryEngine } from '../../../src/store/memory.ts'
import { VirtualEnv } from '../../events/sim/env.ts'
import { brief, type Payload } from './payload.ts'

/** A node with one webhook, and its receiver, in simulated time. */
export class SimulatedNode {
  readonly env: VirtualEnv
  readonly received: string[] = []
  readonly warnings: object[] = []
  readonly budget = new FairSemaphore({ total: 1e6, each: 1e6 })
  readonly memory = new WebhookMemory(this.budget)
  options: { path: string; from: 'now' | 'start'; where?: Where } = { path: 'a/*', from: 'now' }
  /** Throws to refuse a change. */
  respond: (change: Payload['data'], signal: AbortSignal) => unknown = () => undefined
  name = 'books'
  otherNames: string[] = []
  disk = new MemoryEngine()
  store!: LocalStore
  state!: State
  hook!: Webhook

  constructor(seed = 1) {
    this.env = new VirtualEnv(seed)
  }

  get findings(): string {
    return findingsOf('office', this.hook.status)
      .map(({ says }) => says)
      .join('\n')
  }

  /** @param prepare runs on the open store, before the webhook knows it */
  async start(prepare?: () => Promise<unknown>): Promise<this> {
    const {
      env,
      options: { path, from, where = {} },
    } = this
    this.store = await env.pass(LocalStore.open(this.disk, env, {}))
    this.state = new State({ store: this.store, env })
    if (prepare) await env.pass(prepare())
    const ids = new MessageIds(this.store, env)
    await env.pass(ids.open())
    const stored = new StoredPosition(this.store, this.name, path)
    await env.pass(stored.open(from, [this.name, ...this.otherNames]))
    this.hook = new Webhook({
      ...{ name: this.name, host: 'books.example', path, stored, ids, env, feed: this.state.feed },
      query: new Query({ where }, invalid),
      memory: this.memory,
      warn: (fields) => this.warnings.push(fields),
      send: async ({ body }, signal) => {
        const payload = JSON.parse(body) as Payload
        await this.respond(payload.data, signal)
        this.received.push(brief(payload))
      },
    })
    await this.hook.setRole('sender')
    return this
  }

  /** Continues on a copy of the disk, which lacks all that the shutdown writes. */
  async crash(disk = this.disk.copy(), prepare?: () => Promise<unknown>): Promise<void> {
    await this.env.pass(this.hook.setRole('stopped'))
    this.state.close()
    await this.env.pass(this.store.close())
    this.disk = disk
    await this.start(prepare)
  }

  restore(backup: MemoryEngine): Promise<void> {
    return this.crash(backup.copy(), () => this.store.renewEpoch())
  }

  async set(path: string, value: unknown): Promise<void> {
    await this.env.pass(this.state.set(path, JSON.stringify(value)))
    await this.env.advance(1)
  }

  async delete(pattern: string): Promise<void> {
    await this.env.pass(this.state.delete(pattern))
    await this.env.advance(1)
  }

  purge(): Promise<number> {
    return this.env.pass(
      this.store.collect({ waitFor: [], expired: 0n, keys: ['**'], linked: false }),
    )
  }

  /** Lets the receiver accept all, and returns what it has got since the last call. */
  async catchUp(): Promise<string[]> {
    this.respond = () => undefined
    await this.env.advance(70_000)
    return this.received.splice(0)
  }
}
