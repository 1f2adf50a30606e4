import { SkerryError } from '../../core/errors.ts'
import type { Finding } from '../../core/fleet/findings.ts'
import { diagnoseSync } from '../../sync/findings.ts'
import type { SeasonMachine } from '../season-machine.ts'
import type { World } from '../world.ts'

/** A simulated operator who does not know which faults occurred, and only follows the advice of findings. */
export class Operator {
  /** The followers from which a recovery runs. */
  readonly recoveringFrom: string[] = []
  readonly #world: World
  readonly #machines: readonly SeasonMachine[]

  constructor(world: World, machines: readonly SeasonMachine[]) {
    this.#world = world
    this.#machines = machines
  }

  /** The findings that call for a step, each with the node that reports it. */
  get findings(): (readonly [SeasonMachine, Finding])[] {
    return this.#machines
      .filter(({ isRunning }) => isRunning)
      .flatMap((machine) => {
        const { findings = [] } = diagnoseSync(machine.sync.status())
        // The scenario disconnects nodes all the time.
        return findings
          .filter(({ kind }) => kind !== 'flapping')
          .map((one) => [machine, one] as const)
      })
  }

  /** Follows the advice of a finding. The promise never settles if the node is killed meanwhile. */
  async follow([machine, { kind, advice, command }]: readonly [
    SeasonMachine,
    Finding,
  ]): Promise<void> {
    const [, leader, from] = /Run at (\S+): skerry recover --from ([\w-]+)/.exec(advice) ?? []
    this.#world.note(`the operator follows the advice on ${kind} at ${machine.name}`)
    if (leader !== undefined) return this.#recover(leader, from!)
    if (command === 'skerry recover --done') await machine.sync.acceptLosses()
    if (command !== 'skerry withheld') return
    // Each delete of the scenario has kept its tombstone, so nothing that is withheld was deleted on purpose.
    const { store } = machine
    const paths = (await store.withheld(Infinity)).map(({ entry }) => entry.path)
    await store.resolveWithheld(paths, 'release')
  }

  async #recover(leader: string, from: string): Promise<void> {
    const machine = this.#machines.find(({ name }) => name === leader)!
    if (!machine.isRunning) return
    this.recoveringFrom.push(from)
    try {
      await machine.sync.recover({ from })
    } catch (error) {
      const expected = ['SKERRY_LINK_CLOSED', 'SKERRY_RECOVERY_UNAVAILABLE', 'SKERRY_PEER_UNKNOWN']
      if (!(error instanceof SkerryError && expected.includes(error.code))) throw error
    } finally {
      this.recoveringFrom.splice(this.recoveringFrom.indexOf(from), 1)
    }
  }
}
