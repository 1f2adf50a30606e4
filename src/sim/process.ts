import type { CancelTimer } from '../core/env.ts'
import type { World } from './world.ts'

/** A simulated process. Its events wait while it is paused, and are dropped once it is killed. */
export class Process {
  readonly name: string
  readonly #world: World
  #alive = true
  #backlog: (() => void)[] | undefined
  #pauses = 0

  constructor(world: World, name: string) {
    this.#world = world
    this.name = name
  }

  get alive(): boolean {
    return this.#alive
  }

  get paused(): boolean {
    return this.#backlog !== undefined
  }

  get pauses(): number {
    return this.#pauses
  }

  at(delayMs: number, label: string, action: () => void): CancelTimer {
    return this.#world.at(delayMs, label, () => this.#enter(action))
  }

  pause(): void {
    if (this.#backlog === undefined) this.#pauses++
    this.#backlog ??= []
  }

  resume(): void {
    const backlog = this.#backlog ?? []
    this.#backlog = undefined
    for (const action of backlog) this.at(0, '', action)
  }

  kill(): void {
    this.#alive = false
    this.#backlog = undefined
  }

  #enter(action: () => void): void {
    if (!this.#alive) return
    if (this.#backlog !== undefined) this.#backlog.push(action)
    else action()
  }
}
