import { type Entry, timestampOf } from '../../core/entry.ts'
import type { Env } from '../../core/env.ts'
import { TimeSlice } from '../../core/time-slice.ts'
import { RECORD } from '../../store/records.ts'
import type { Store } from '../../store/store.ts'
import type { SyncContext } from '../../sync/link/context.ts'
import { DurableMap, json } from '../../sync/protocol/records.ts'
import { stateOf, versionIdOf } from './receipt.ts'
import type { Receipts } from './receipts.ts'
import { type Trial, trialPath } from './rollout.ts'

interface Plan {
  readonly trial: Trial
  /** The hash of the setting's new data, which the trial (a canary release) tests on some nodes. */
  readonly hash: string
  /** The version id that the setting had when this canary release began. */
  readonly base: string
}

/**
 * Runs canary releases of settings. Each canary node gets the new data in a temporary entry. A release is marked as
 * finished only after those entries are deleted, so a crash can't leave any behind.
 */
export class Trials {
  readonly #store: Store
  readonly #env: Env
  readonly #known: SyncContext['known']
  readonly #receipts: Receipts
  readonly #plans: DurableMap<Plan>

  constructor({ store, env, known }: SyncContext, receipts: Receipts) {
    this.#known = known
    this.#store = store
    this.#env = env
    this.#receipts = receipts
    this.#plans = new DurableMap(store, RECORD.trial, json())
  }

  load(): Promise<void> {
    return this.#plans.load()
  }

  get isAnyRunning(): boolean {
    for (const [, { trial }] of this.#plans) if (trial.state === 'running') return true
    return false
  }

  of(path: string): Trial | undefined {
    return this.#plans.get(path)?.trial
  }

  /** Begins a trial (a canary release) of new data on some nodes, and cancels a running trial of the same setting. */
  async begin(setting: Entry, data: string, nodes: readonly string[]): Promise<void> {
    const { path } = setting
    await this.takeBack(path, 'another one began')
    const base = versionIdOf(setting, this.#env.hash)
    const hash = this.#env.hash(data)
    await this.#plans.save(path, { trial: { nodes, state: 'running' }, hash, base })
    await this.#writeFor(nodes, path, data)
  }

  /** Writes or deletes each node's entry separately, since all together may be too large for one commit. */
  async #writeFor(nodes: readonly string[], path: string, data: string | null): Promise<void> {
    const write = (node: string) =>
      this.#store.write([{ path: trialPath(path, node), decide: () => data }])
    const writes = nodes.map(write)
    // Wait for all even if one fails, or a later delete could overtake them.
    await Promise.allSettled(writes)
    await Promise.all(writes)
  }

  async takeBack(path: string, reason: string): Promise<void> {
    if (this.of(path)?.state === 'running') await this.#end(path, { state: 'taken back', reason })
  }

  /** Ends each running canary release that has passed or failed, according to the canary nodes' reports. */
  async judge(): Promise<void> {
    for (const [path, plan] of this.#plans) {
      if (plan.trial.state === 'running') await this.#judge(path, plan)
    }
  }

  async #judge(path: string, { trial, hash, base }: Plan): Promise<void> {
    const env = this.#env
    const idOf = (entry: Entry) => versionIdOf(entry, env.hash)
    const isTried = (entry?: Entry) => env.hash(entry?.data ?? '') === hash
    const setting = await this.#store.read(path)
    if (setting === undefined || idOf(setting) !== base) {
      if (isTried(setting)) return this.#end(path, { state: 'passed' })
      return this.takeBack(path, 'the setting was changed meanwhile')
    }
    let data: Entry['data'] = null
    let applied = 0
    const slice = new TimeSlice(env)
    for (const node of trial.nodes) {
      if (slice.isOver) await slice.next()
      if (this.#known.get(node)?.forgotten) return this.takeBack(path, `${node} is forgotten`)
      const entry = await this.#store.read(trialPath(path, node))
      if (entry === undefined || !isTried(entry))
        return this.takeBack(path, `its entry for ${node} is gone or changed`)
      const id = idOf(entry)
      const receipt = this.#receipts.find(node, entry.path)
      const state = stateOf(receipt, id)
      if (state === 'refused')
        return this.takeBack(path, `${node} refused it: ${receipt!.refused!.error}`)
      if (state !== undefined) applied++
      data = entry.data
    }
    if (applied < trial.nodes.length) return
    const decide = (stored?: Entry) =>
      stored?.data === setting.data && timestampOf(stored) === timestampOf(setting)
        ? data
        : undefined
    const [written] = await this.#store.write([{ path, decide }])
    if (written?.changed) await this.#end(path, { state: 'passed' })
  }

  async #end(path: string, outcome: Omit<Trial, 'nodes'>): Promise<void> {
    const plan = this.#plans.get(path)!
    const { nodes } = plan.trial
    await this.#writeFor(nodes, path, null)
    await this.#plans.save(path, { ...plan, trial: { nodes, ...outcome } })
  }
}
