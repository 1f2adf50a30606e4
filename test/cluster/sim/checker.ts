import type { Fleet, Process } from './fleet.ts'
import { INTERVAL_MS, MAX_FAILURES } from './fleet.ts'
import type { World } from './world.ts'
import type { Snapshot } from '../../../src/cluster/registry/registry.ts'

/** Time after a cluster member's outage during which the failure detector may still declare it dead. */
const DEATH_WINDOW_MS = INTERVAL_MS * MAX_FAILURES * 4

export class Checker {
  readonly violations: string[] = []
  readonly #world: World
  readonly #fleet: Fleet
  /** The highest fencing token granted so far for each slot, which is one partition of the cluster's work. */
  readonly #epochs = new Map<number, number>()

  constructor(world: World, fleet: Fleet) {
    this.#world = world
    this.#fleet = fleet
  }

  /**
   * Checks each partition of work (slot) that a worker is granted. No other worker may hold it, and its fencing token
   * must be higher than before.
   */
  watch(process: Process): void {
    process.worker?.on('assigned', ({ slots }) => {
      for (const { slot, epoch } of slots) {
        if (epoch <= (this.#epochs.get(slot) ?? 0)) {
          this.#violate(`C2 slot ${slot} came with epoch ${epoch}, not above the last one`)
        }
        this.#epochs.set(slot, epoch)
        this.#world.note(`${process.host.name} holds ${slot} with ${epoch}`)
      }
      this.checkHolders()
    })
  }

  checkHolders(): void {
    const holders = new Map<number, string>()
    for (const { host, worker } of this.#fleet.processes) {
      if (host.crashed || worker === undefined) continue
      for (const { slot } of worker.rights()) {
        const other = holders.get(slot)
        if (other) this.#violate(`C1 slot ${slot} is held by ${other} and ${host.name}`)
        holders.set(slot, host.name)
      }
    }
  }

  /** Checks that each process sees a member's `died` and `revived` events alternate. */
  checkDeaths(): void {
    for (const { host, events } of this.#fleet.processes) {
      const dead = new Map<string, boolean>()
      for (const { event } of events) {
        if (event.type === 'left') dead.delete(event.nodeId)
        if (event.type !== 'died' && event.type !== 'revived') continue
        const died = event.type === 'died'
        if (dead.get(event.nodeId) === died) {
          this.#violate(`C4 ${host.name} saw ${event.nodeId} ${event.type} twice`)
        }
        dead.set(event.nodeId, died)
      }
    }
  }

  /** Checks that a member declared dead was really unreachable shortly before. */
  checkDeath(member: string): void {
    const impairedAt = this.#fleet.impairedAt.get(member) ?? -Infinity
    if (this.#world.now - impairedAt <= DEATH_WINDOW_MS) return
    this.#violate(`C3 ${member} was called dead, but could be reached all the time`)
  }

  /**
   * Checks the cluster after all faults have ended. All processes must see the same members, and only `lostMember` may
   * be dead. Each partition of work must be held by its assigned member, and each job's key must have one owner.
   */
  async checkQuiet(keys: ReadonlySet<string>, lostMember: string | undefined): Promise<void> {
    const live = this.#fleet.processes.filter(({ host }) => !host.crashed)
    const views = new Set(live.map(({ cluster }) => describe(cluster)))
    if (views.size !== 1) this.#violate(`C5 ${views.size} views: ${[...views].join(' | ')}`)
    this.#checkSlots(live)
    const cluster = live[0]!.cluster
    const found: string[] = []
    for (const { id, status } of cluster.members()) {
      const expected = id === lostMember ? 'dead' : 'alive'
      if (status !== expected) this.#violate(`C8 ${id} is ${status}, not ${expected}`)
      found.push(...(await cluster.getNodeKeys(id)))
    }
    const all = new Set(found)
    if (found.length !== all.size || all.size !== keys.size) {
      this.#violate(`C7 ${found.length} keys assigned, ${all.size} distinct, of ${keys.size}`)
    }
  }

  /**
   * Checks that the cluster's registry has recovered from losing its data. It must list the same members and assign the
   * same work as in the snapshot `before`.
   */
  checkReturned(before: Snapshot): void {
    const found = this.#fleet.server.state.read()
    const ids = ({ members }: Snapshot): string => members.map(({ id }) => id).join(', ')
    if (ids(found) !== ids(before)) this.#violate(`C15 ${ids(found)} returned of ${ids(before)}`)
    const lost = found.owners.filter((id, slot) => id !== before.owners[slot])
    if (lost.length > 0) this.#violate(`C15 ${lost.length} slots have another owner`)
  }

  /**
   * Checks that a registry with a lost disk has its members and keys again, and that no process took a member for gone.
   */
  checkKept(before: Snapshot['members'], lostKeys: number): void {
    const found = new Set(this.#fleet.server.state.read().members.map(({ id }) => id))
    for (const { id } of before)
      if (!found.has(id)) this.#violate(`C19 ${id} is no member any more`)
    if (lostKeys > 0) this.#violate(`C19 ${lostKeys} keys are lost`)
    for (const { host, events } of this.#fleet.processes) {
      const left = events.find(({ event }) => event.type === 'left')
      if (left) this.#violate(`C19 ${host.name} saw ${left.event.nodeId} leave`)
    }
  }

  /** Checks that every partition of work (slot) is held by a running worker. */
  checkOwned(slots: number): void {
    const held = new Set<number>()
    for (const { host, worker } of this.#fleet.processes) {
      if (!host.crashed) for (const { slot } of worker?.rights() ?? []) held.add(slot)
    }
    if (held.size < slots) this.#violate(`C21 nobody holds ${slots - held.size} of ${slots} slots`)
  }

  #checkSlots(live: readonly Process[]): void {
    const held = new Map<number, string>()
    for (const { host, worker } of live) {
      for (const { slot } of worker?.rights() ?? []) held.set(slot, host.name)
    }
    const owners = this.#fleet.server.state.read().owners
    const wrong = owners.flatMap((id, slot) =>
      held.get(slot) === id ? [] : [`${slot}: ${id} but ${held.get(slot) ?? 'nobody'} holds it`],
    )
    if (wrong.length > 0) this.#violate(`C6 ${wrong.length} slots, as ${wrong[0]!}`)
  }

  #violate(text: string): void {
    this.violations.push(`at ${this.#world.now.toFixed(1)} ms: ${text}`)
  }
}

function describe(cluster: Process['cluster']): string {
  return cluster
    .members()
    .map(({ id, status, draining }) => `${id} ${status}${draining ? ' draining' : ''}`)
    .join(', ')
}
