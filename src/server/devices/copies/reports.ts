import { pack, unpack } from '../../../core/codec.ts'
import type { Diagnosis } from '../../../core/fleet/findings.ts'
import { counted, countOf, listed } from '../../../core/fleet/format.ts'
import { serial } from '../../../core/serial.ts'
import { isEarlierBranch, type Lineage, runIdOf } from '../../../store/epochs/positions.ts'
import { encodeRecord, readRecord, RecordTable } from '../../../store/metadata.ts'
import { RECORD } from '../../../store/records.ts'
import type { Store } from '../../../store/store.ts'
import { EVERYONE, type Principal } from '../../access/access.ts'

/** A device beyond these limits keeps its copies, and reports again after each recovery. */
const MAX_REPORTS_OF_USER = 1000
const MAX_REPORTS = 10_000

const MAX_DROPPED_RUNS = 1000

/** The advice of the finding and the flag of its command, by the copies that are left. */
const REMEDIES = {
  peers: [
    'A node with peers can’t recover from devices. Once it has its data back from the peers, discard the copies that are left.',
    ' --drop',
  ],
  foreign: [
    'Look at the copies. If this node ran without its data for a while, they are the work of that time: recover them with --foreign. If they are from a test node, discard them with --dismiss.',
    '',
  ],
  conflicts: [
    'Only conflicts are left. Compare their values, and see which copies --overwrite would take. Enter what you need from the others by hand, and then discard them with --dismiss.',
    ' --overwrite',
  ],
  any: [
    'First check that the node runs on the right disk, or from the newest backup. Then look at the copies, and recover them without --dry-run; --dismiss discards those that are listed as conflict or skipped. Only if you went back on purpose, discard the copies of all devices with --drop.',
    '',
  ],
} as const

export interface DeviceReport {
  readonly device: string
  /** Empty on a node without tokens. */
  readonly user: string
  readonly count: number
  readonly conflicts: number
  readonly foreign?: number
  readonly unsaved: number
  /** The ids of the lost runs in which the device had its copies. */
  readonly runs: readonly string[]
  /** True if the copies are gone. The report stays until a recovery has listed it. */
  readonly erased?: boolean
}

/** False for an anonymous visitor of a node with tokens, who must not be able to raise a finding. */
export function mayReport(user: Principal): boolean {
  return user.authenticated || user === EVERYONE
}

/** Stores which devices have set entries aside, and the runs whose copies an operator has dropped. */
export class DeviceReports {
  readonly #store: Store
  readonly #table: RecordTable<DeviceReport>
  readonly #inOrder = serial()

  constructor(store: Store, failed: (error: unknown) => void) {
    this.#store = store
    this.#table = new RecordTable(store, RECORD.deviceCopies, failed)
  }

  get byDevice(): ReadonlyMap<string, DeviceReport> {
    return this.#table.rows
  }

  /** Resolves once {@link byDevice} has all reports that were received so far. */
  load(): Promise<void> {
    return this.#inOrder(() => this.#table.load())
  }

  /** Replaces a device's report. If the store fails, it holds in memory. */
  note(report: DeviceReport): Promise<void> {
    return this.#inOrder(async () => {
      const { device, user, count } = report
      if (count === 0) await this.#table.hold(device, undefined)
      else if (this.byDevice.has(device) || this.#hasRoomFor(user))
        await this.#table.hold(device, report)
    })
  }

  /** True if an operator has given up the copies of this run of a position. */
  isDropped(run: string): boolean {
    if (this.#readDroppedRuns().includes(runIdOf(run))) return true
    const lastDrop = readRecord<Lineage>(this.#store, RECORD.lastDrop)
    return lastDrop !== undefined && isEarlierBranch(run, lastDrop)
  }

  #readDroppedRuns(): string[] {
    const bytes = this.#store.noteNow(RECORD.droppedRuns)
    return bytes ? (unpack(bytes) as string[]) : []
  }

  /**
   * Removes these reports, and has all devices discard their copies of the reported runs, and of those that the node has
   * left behind. Right after a restore, no device has reported yet.
   */
  drop(reports: readonly DeviceReport[], lineage: Lineage): Promise<void> {
    return this.#inOrder(async () => {
      // The current run may yet be lost, whatever a device says of it.
      const runs = reports.flatMap((report) => report.runs).filter((run) => run !== this.#store.run)
      const all = [...new Set([...this.#readDroppedRuns(), ...runs])].slice(-MAX_DROPPED_RUNS)
      await this.#table.save(
        reports.map(({ device }) => [device, undefined]),
        [{ name: RECORD.droppedRuns, value: pack(all) }, encodeRecord(RECORD.lastDrop, lineage)],
      )
    })
  }

  diagnose(isAlone: () => boolean): Diagnosis {
    if (this.byDevice.size === 0) return {}
    const kept = [...this.byDevice.values()].filter((report) => !report.erased)
    const erased = [...this.byDevice.values()].filter((report) => report.erased)
    const sum = (name: 'count' | 'conflicts' | 'foreign' | 'unsaved', reports = kept) =>
      reports.reduce((total, report) => total + (report[name] ?? 0), 0)
    const unsaved =
      sum('unsaved') > 0
        ? ` Full devices have ${countOf(sum('unsaved'))} only in memory, until their app closes.`
        : ''
    const areAll = (name: 'conflicts' | 'foreign') => kept.length > 0 && sum(name) >= sum('count')
    const isForeign = areAll('foreign')
    const left = isForeign ? 'foreign' : areAll('conflicts') ? 'conflicts' : 'any'
    const [advice, flag] = REMEDIES[isAlone() ? left : 'peers']
    const says = [
      isForeign && erased.length === 0
        ? 'has devices with entries of another node:'
        : 'has lost entries:',
      kept.length > 0 &&
        `${counted(sum('count'), 'copy is', 'copies are')} set aside on ${holdersOf(kept)}.${unsaved}`,
      sum('foreign') > 0 &&
        !isForeign &&
        `${countOf(sum('foreign'))} of them may be from another node.`,
      erased.length > 0 &&
        `${counted(sum('count', erased), 'copy was', 'copies were')} erased on ${holdersOf(erased)}, at a sign-out or because a read permission was revoked.`,
    ]
      .filter(Boolean)
      .join(' ')
    const command = `skerry recover --devices${flag} --dry-run`
    return {
      findings: [
        { kind: 'devices-ahead', urgency: 'now', node: this.#store.nodeId, says, advice, command },
      ],
    }
  }

  #hasRoomFor(user: string): boolean {
    const ofUser = [...this.byDevice.values()].filter((report) => report.user === user)
    return this.byDevice.size < MAX_REPORTS && ofUser.length < MAX_REPORTS_OF_USER
  }
}

function holdersOf(reports: readonly DeviceReport[]): string {
  const users = [...new Set(reports.map(({ user }) => user).filter(Boolean))]
  return counted(reports.length, 'device') + (users.length > 0 ? ` of ${listed(users)}` : '')
}
