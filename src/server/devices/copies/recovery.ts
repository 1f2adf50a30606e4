import {
  COPY_OUTCOMES,
  type CopyChange,
  type DeviceRecoveryReport,
} from '../../../core/device-recovery.ts'
import type { UnseenDevices } from '../../../core/devices.ts'
import { type CancelTimer, NS_PER_MS } from '../../../core/env.ts'
import { skerryError } from '../../../core/errors.ts'
import type { Diagnosis } from '../../../core/fleet/findings.ts'
import { MAX_RECOVERY_PATHS } from '../../../core/fleet/recovery.ts'
import { PeriodicTask } from '../../../core/periodic-task.ts'
import type { Copy } from '../../../core/protocol/recovery-parser.ts'
import type { NodePosition } from '../../../core/protocol/recovery.ts'
import { serial } from '../../../core/serial.ts'
import type { ClientWrite } from '../../../state/writes/client-write.ts'
import { runIdOf } from '../../../store/epochs/positions.ts'
import type { Principal } from '../../access/access.ts'
import type { Recovery } from '../../recovery/recovery.ts'
import { type ChannelParts, DeviceChannel, type DeviceSocket } from './channel.ts'
import { ListedCopies } from './listed.ts'
import { findPlainLoss, type RecoveryChoice } from './offer.ts'
import { type AwaitedCopies, pauseToReport } from '../../recovery/paused-actions.ts'
import type { KnownDevices } from '../../recovery/reopening.ts'
import { type DeviceReport, DeviceReports } from './reports.ts'
import { SupersededVersions } from './superseded.ts'
import { awaitUploads, type Upload } from './uploads.ts'

/** The interval at which a server of a shared store saves the proofs and the key that the store lacks. */
const REFRESH_MS = 10_000

/** Devices offer their copies again once no version has been superseded for this long. */
const SUPERSEDED_MS = 500

const WRITTEN: readonly CopyChange['outcome'][] = ['added', 'changed', 'deleted']

/** The most versions of which a dry run remembers that some device may write them. */
const MAX_WRITABLE = 10 * MAX_RECOVERY_PATHS

const versionOf = ({ path, stamp }: Copy) => `${stamp} ${path}`

interface ListedDevices extends KnownDevices {
  readonly unseen: UnseenDevices | undefined
}

export interface DeviceRecoveryRequest extends Pick<
  RecoveryChoice,
  'dryRun' | 'drop' | 'dismiss' | 'overwrite' | 'foreign'
> {
  readonly by: Principal
  /** The users whose copies are written with the operator's permissions. */
  readonly trust: readonly string[]
  /** The devices to leave out. */
  readonly except: readonly string[]
}

type Round = DeviceRecoveryRequest & Pick<RecoveryChoice, 'deferRaw'>

/** Gets the entries that a lone node has lost back from its devices. `../../recovery/README.md` has the rules. */
export class DeviceRecovery {
  readonly #parts: ChannelParts
  readonly #isAlone: () => boolean
  readonly #loading: PeriodicTask
  readonly #inOrder = serial()
  readonly #devices: ListedDevices
  #cancelPrompt: CancelTimer | undefined

  constructor(
    parts: Pick<ChannelParts, 'state' | 'store' | 'env' | 'logger' | 'files'>,
    recovery: Recovery,
    devices: ListedDevices,
    isAlone: () => boolean,
  ) {
    const { store, env } = parts
    const { ancestry, keys, pause, witnesses, reopening, failed } = recovery
    const reports = new DeviceReports(store, failed)
    this.#parts = {
      ...parts,
      ancestry,
      keys,
      pause,
      witnesses,
      reopening,
      failed,
      reports,
      channels: new Set(),
      listed: new ListedCopies(env.hash),
      superseded: new SupersededVersions(store, env),
      onSuperseded: () => this.#promptSoon(),
    }
    this.#devices = devices
    this.#isAlone = isAlone
    let isFirst = true
    this.#loading = new PeriodicTask(env, REFRESH_MS, async () => {
      if (!store.available) return
      try {
        ancestry.load()
        await reports.load()
        await pause.losses.save()
        pause.refresh()
        if (devices.unseen || (isFirst && ancestry.isRestored)) await devices.read()
        isFirst = false
        if (store.durable) await keys.makeFirst()
        // Only a shared store has other writers.
        if (store.lead === undefined) void this.#loading.stop()
      } catch (error) {
        failed(error)
      }
    })
  }

  /** Reads the stored reports, unless this server knows them all. */
  refresh(): Promise<void> {
    return this.#loading.wake()
  }

  stop(): void {
    this.#cancelPrompt?.()
    void this.#loading.stop()
  }

  get position(): NodePosition {
    const { ancestry, witnesses } = this.#parts
    return { ...ancestry.position, decided: witnesses.decided }
  }

  get unseen(): UnseenDevices | undefined {
    const { unseen } = this.#devices
    return unseen && this.#isAlone() ? unseen : undefined
  }

  open(socket: DeviceSocket): DeviceChannel {
    return new DeviceChannel(this.#parts, socket)
  }

  /**
   * Marks the delivered writes that a later recovery could replace, and the calls that may have run before a loss. Only
   * for a node that is durable and alone.
   */
  readonly protect = (writes: readonly ClientWrite[]): void => {
    const { ancestry, reports, pause } = this.#parts
    const { id, atMs } = ancestry.current
    const mayBeLost = (sent: NodePosition) =>
      !ancestry.hasCallsOf(sent) || pause.losses.hasLostRun(runIdOf(sent.run))
    for (const write of writes) {
      if (write.sentAt?.some(mayBeLost)) write.isInDoubt = true
      if (write.kind === 'add') write.needsEntry = reports.byDevice.size > 0
      else if (write.stamp / NS_PER_MS <= atMs) write.lateIn = id
    }
  }

  diagnose(): Diagnosis {
    return this.#parts.reports.diagnose(this.#isAlone)
  }

  async findAwaited(): Promise<AwaitedCopies> {
    const { reports, channels } = this.#parts
    await Promise.all([reports.load(), this.#devices.read()])
    const kept = [...reports.byDevice.values()].filter(({ erased }) => !erased)
    return {
      copies: kept.reduce((sum, { count }) => sum + count, 0),
      isComparing: [...channels].some((channel) => channel.isComparing),
      unseen: this.unseen,
    }
  }

  /** Counts the copies of a user who can never connect again as erased, so that no recovery waits for them. */
  async forget(user: string): Promise<void> {
    const { reports } = this.#parts
    await reports.load()
    for (const report of [...reports.byDevice.values()])
      if (report.user === user) await reports.note({ ...report, erased: true })
  }

  /** @throws SKERRY_RECOVERY_UNAVAILABLE if the node has peers, unless the copies are dropped */
  recover(request: DeviceRecoveryRequest): Promise<DeviceRecoveryReport> {
    return this.#inOrder(() => this.#recover(request))
  }

  async #recover(request: DeviceRecoveryRequest): Promise<DeviceRecoveryReport> {
    const { state, store, ancestry, reports, channels, listed, pause } = this.#parts
    const hasActions = state.parts.rules.actions.all.length > 0
    const { dryRun, drop, dismiss, except } = request
    if (!drop && !this.#isAlone()) {
      const why =
        'has peers, whose additions a copy of a device would erase; recover from the peers, as skerry status advises'
      throw skerryError('RECOVERY_UNAVAILABLE', store.nodeId, why)
    }
    await this.refresh()
    // The copies count as plain writes only once the node has reopened.
    if (pause.cause === 'bucket') await this.#parts.reopening.awaitDecision()
    const counts = Object.fromEntries(COPY_OUTCOMES.map((outcome) => [outcome, 0]))
    const result = {
      counts,
      changes: [],
      asked: [],
      absent: [],
      erased: [],
    } as unknown as DeviceRecoveryReport
    listed.beginResponse()
    const list = (change: CopyChange, copy?: Copy): void => {
      result.counts[change.outcome]++
      if (result.changes.length >= MAX_RECOVERY_PATHS) return
      result.changes.push(change)
      if (copy) listed.add(copy, change)
    }
    const reported = () =>
      [...reports.byDevice.values()].filter(
        ({ device, erased }) => !erased && !except.includes(device),
      )
    const runs = reported().flatMap((report) => report.runs)
    const arePlain = runs.length > 0 && runs.every((run) => findPlainLoss(this.#parts, run))
    const uploads: Upload[] = []
    const silent = new Set<string>()
    // One device's copy may settle another's conflict, so only the last round lists what is left.
    const write = async (report: DeviceReport, round: Round) => {
      const isComplete = await this.#ask(report, round, uploads, (change) => {
        if (change.outcome !== 'conflict' && change.outcome !== 'skipped') list(change)
      })
      if (!isComplete) silent.add(report.device)
    }
    // A filter would stamp raw input anew, so first look for the node's own version of it on all devices.
    const withRaw = new Set<DeviceReport>()
    for (const report of dryRun || drop || dismiss ? [] : reported())
      await write(report, { ...request, deferRaw: () => withRaw.add(report) })
    for (const report of withRaw) if (!silent.has(report.device)) await write(report, request)
    const left = reported()
    // A reader's copy is not needed if its author's device or a seal has it too. Listing it would suggest `--trust`.
    const writable = new Set<string>()
    const hasOtherSource = left.length > 1 || hasActions
    for (const report of dryRun && !drop && !dismiss && hasOtherSource ? left : []) {
      const isComplete = await this.#ask(report, request, uploads, ({ outcome }, copy) => {
        if (WRITTEN.includes(outcome) && writable.size < MAX_WRITABLE) writable.add(versionOf(copy))
      })
      if (!isComplete) silent.add(report.device)
    }
    const listNeeded = (change: CopyChange, copy: Copy): void => {
      if (change.outcome !== 'skipped' || !writable.has(versionOf(copy))) list(change, copy)
    }
    for (const report of left) {
      const { device, user, count } = report
      if (!silent.has(device) && (await this.#ask(report, request, uploads, listNeeded)))
        result.asked.push(device)
      else result.absent.push({ device, user, count })
    }
    if (drop && !dryRun) await reports.drop(left, ancestry.lineage)
    // Other tabs of these devices still count the copies.
    if (!dryRun && (drop || result.changes.length > 0))
      for (const channel of channels) if (!reports.byDevice.has(channel.device!)) channel.prompt()
    // Several calls may have written one entry.
    const unsent = await awaitUploads(this.#parts, uploads)
    for (const [path, user] of new Map(unsent.map(({ path, user }) => [path, user])))
      list({ outcome: 'no file', path, user, why: 'the device has not sent it yet' })
    for (const report of [...reports.byDevice.values()].filter(({ erased }) => erased)) {
      result.erased.push({ user: report.user, count: report.count })
      if (!dryRun) await reports.note({ ...report, count: 0 })
    }
    listed.endResponse()
    pause.refresh()
    const cause = pauseToReport(state.parts)
    const awaitsResume = cause === 'restore' || cause === 'loss'
    const missing =
      pause.cause || pause.lateRuns.length > 0 ? pause.losses.findMissing() : undefined
    return {
      ...result,
      unseen: this.unseen,
      ...(hasActions && !arePlain && { hasActions }),
      ...(awaitsResume && { awaitsResume }),
      // A dry run has brought nothing back, so its count would include all that it lists.
      missing: dryRun ? undefined : missing,
      ...(missing && { lacksDecisions: true }),
    }
  }

  #promptSoon(): void {
    const { env, channels, reports } = this.#parts
    this.#cancelPrompt?.()
    this.#cancelPrompt = env.setTimer(SUPERSEDED_MS, () => {
      for (const channel of channels) if (reports.byDevice.has(channel.device!)) channel.prompt()
    })
  }

  /** Asks the tabs of a device, newest first, until one has answered. */
  async #ask(
    { device, user }: DeviceReport,
    request: Round,
    uploads: Upload[],
    list: (change: CopyChange, copy: Copy) => void,
  ): Promise<boolean> {
    const { channels } = this.#parts
    const isConnected = () => [...channels].some((channel) => channel.device === device)
    const choice: RecoveryChoice = {
      ...request,
      trustedBy: request.trust.includes(user) ? request.by : undefined,
      list: (change, copy) => list({ ...change, user }, copy),
      expectFiles: (path, maySend) =>
        uploads.push({ path, user, mayArrive: () => maySend && isConnected() }),
    }
    for (const channel of [...channels].reverse())
      if (channel.device === device && channels.has(channel) && (await channel.ask(choice)))
        return true
    return false
  }
}
