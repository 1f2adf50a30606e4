import { type Action, runAction } from '../../client/action.ts'
import type { OverruledWrite } from '../../client/writes.ts'
import { type Entry, timestampOf } from '../../core/entry.ts'
import { ValueState } from '../../state/values.ts'
import type { Disk } from '../disk.ts'
import type { Node } from '../node.ts'
import { type Tab, unlessRefused } from '../tills/till.ts'
import type { World } from '../world.ts'

export const CANS = Array.from({ length: 10 }, (_, at) => `stock/can${at}`)

/** A can has two counters. A user takes from one by a call, and from the other by a plain addition. */
interface Can {
  readonly byCall: number
  readonly byAdd: number
}

export const FULL_CAN: Can = { byCall: 10, byAdd: 10 }
const COUNTED = 100

interface Taking {
  readonly can: string
  /** True if the function reads the can, as one that guards a stock does. */
  readonly isGuarded: boolean
}

const take: Action<Taking> = {
  async run(read, { can, isGuarded }) {
    if (isGuarded) await read.get(can)
    return [{ op: 'add', path: can, data: { byCall: -1 } }]
  },
}

export const CAN_ACTIONS = { 'take/*': take }

export function isOfCans(path: string): boolean {
  return path.startsWith('take/') || CANS.includes(path)
}

interface Trial extends Taking {
  readonly user: string
  /** True if a patch counts the can, and not a transaction. */
  readonly isDirect: boolean
  /** True if the can is counted after the user has taken from it, by the true time. */
  readonly isCountLater: boolean
  /** True once the device has stored the call and the addition. */
  isStored?: true
  /** True once the node of the devices has the count. */
  hasCount?: true
  /** Whether it had the count when it ran the call; undefined if that is unknown. */
  hadCount?: boolean
  /** True if the device has reported that a clock was set since the call. */
  hasClockStep?: true
  /** True if the can was dated after the node's time when the call ran. */
  isCountAhead?: true
}

/** Takes from each can once, and counts it once at any node. Checks which of the additions that count covers. */
export class Cans {
  readonly #world: World
  readonly #trials = new Map<string, Trial>()

  constructor(world: World) {
    this.#world = world
  }

  /** Begins the trial of the next can, if one is left. */
  begin(tab: Tab, nodes: readonly Node[]): void {
    const world = this.#world
    const { random } = world
    const can = CANS[this.#trials.size]
    if (can === undefined) return
    const trial: Trial = {
      can,
      user: tab.user!,
      isGuarded: random.chance(0.2),
      isDirect: random.chance(0.8),
      isCountLater: random.chance(0.6),
    }
    this.#trials.set(can, trial)
    world.note(`a trial begins: ${JSON.stringify(trial)}`)
    const node = trial.isDirect ? random.pick(nodes) : nodes[0]!
    if (random.chance(0.7)) for (const { network } of tab.till.tabs) network.cut(8000)
    // A hanging guess may hold the call up, and with it its timestamp.
    const gapMs = random.within([1500, 4000])
    world.at(trial.isCountLater ? gapMs : 0, '', () => count(trial, node))
    tab.process.at(trial.isCountLater ? 0 : gapMs, '', () => void takeFrom(trial, tab))
  }

  /** @param args the arguments of the call, as JSON text */
  noteClockStep(args: string): void {
    this.#trials.get((JSON.parse(args) as Taking).can)!.hasClockStep = true
  }

  /** Takes the entries of a commit at the node of the devices. */
  committed(entries: readonly Entry[], now: bigint): void {
    const counted = entries.flatMap(({ path, data }) => {
      const trial = this.#trials.get(path)
      return trial && isCounted(JSON.parse(data!) as Can) ? trial : []
    })
    for (const { path, data } of entries) {
      const trial = path.startsWith('take/') && this.#trials.get((JSON.parse(data!) as Taking).can)
      if (trial && (trial.hasCount || !counted.includes(trial)))
        trial.hadCount ??= trial.hasCount === true
      if (trial && entries.some((each) => each.path === trial.can && timestampOf(each) > now))
        trial.isCountAhead = true
    }
    for (const trial of counted) trial.hasCount = true
  }

  check(user: string, overruled: readonly OverruledWrite[], disk: Disk): void {
    for (const trial of this.#trials.values()) {
      const stored = JSON.parse(disk.shown(trial.can)!.data!) as Can
      if (trial.user !== user || !trial.isStored || !isCounted(stored)) continue
      const listed = overruled.find(({ write }) => (write.data as Taking).can === trial.can)
      const fault = faultIn(trial, stored, listed)
      if (fault) this.#world.fail('count', `${fault}: ${JSON.stringify({ ...trial, ...stored })}`)
    }
  }
}

function faultIn(
  trial: Trial,
  { byCall, byAdd }: Can,
  listed?: OverruledWrite,
): string | undefined {
  const { isGuarded, isDirect, isCountLater, hadCount } = trial
  const isCovered = byCall === COUNTED
  if (!isCovered && byCall !== COUNTED - 1) return 'a call does not count once'
  if (listed && !(isCovered && listed.partly)) return 'a call is listed wrongly'
  // As for any write, a node can't repeat the report of a loss under a corrected timestamp.
  if (hadCount && isCovered && !listed && !trial.hasClockStep) return 'a covered call is not listed'
  if (isGuarded || !isDirect) return hadCount && isCovered ? 'a count covers a call' : undefined
  // The node drops no amount by a time that is in doubt.
  if ((trial.hasClockStep || trial.isCountAhead) && !isCovered) return undefined
  // Under a wrong clock, a plain addition may be misjudged too.
  const isRight = isCovered === isCountLater || byCall === byAdd
  return isRight ? undefined : 'a call fares worse than a plain addition'
}

function isCounted({ byCall }: Can): boolean {
  return byCall > FULL_CAN.byCall
}

async function takeFrom(trial: Trial, { client }: Tab): Promise<void> {
  const { can, isGuarded } = trial
  await Promise.all([
    unlessRefused(runAction(client, 'take/*', take, { can, isGuarded })),
    unlessRefused(client.add(can, { byAdd: -1 })),
  ])
  trial.isStored = true
}

function count({ can, isDirect }: Trial, { state }: Node): void {
  if (state === undefined) return
  const values = new ValueState(state, () => undefined)
  const data: Can = { byCall: COUNTED, byAdd: COUNTED }
  const counting = isDirect
    ? values.patch(can, data)
    : values.transaction(() => [{ op: 'patch', path: can, data }])
  // The node may be killed, or lack the can. Only a can that shows its count is checked.
  void Promise.allSettled([counting])
}
