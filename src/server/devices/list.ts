import { DASHBOARD_VERSION, type ListedDevice, type UnseenDevices } from '../../core/devices.ts'
import type { CancelTimer, Env } from '../../core/env.ts'
import { deviceReportIn } from '../../core/protocol/reports-parser.ts'
import type { Store } from '../../store/store.ts'
import type { Principal } from '../access/access.ts'
import { type DeviceOwner, DeviceRecords, RESAVE_MS } from './records.ts'
import { isAnonymousReader, publicIdOf } from './refused.ts'

/** The devices that connect within this time share one commit. */
const SAVE_DELAY_MS = 5000

interface Identified {
  readonly device: string | undefined
  readonly owner: DeviceOwner
}

/** Lists the devices of this node: those that are connected, and those that it has seen before. */
export class DeviceList {
  readonly #env: Env
  readonly #records: DeviceRecords
  readonly #failed: (error: unknown) => void
  /** All open sockets of clients, with what each has reported. */
  readonly #sockets = new Map<object, Identified | undefined>()
  #cancelSave: CancelTimer | undefined
  #cancelTouch: CancelTimer | undefined
  #isStopped = false

  constructor(store: Store, env: Env, failed: (error: unknown) => void) {
    this.#env = env
    this.#records = new DeviceRecords(store, env)
    this.#failed = failed
  }

  /** Undefined if there are none, and before the first {@link read}. */
  get unseen(): UnseenDevices | undefined {
    return this.#records.unseen
  }

  opened(socket: object): void {
    this.#sockets.set(socket, undefined)
  }

  /** @throws SKERRY_LIVE_MESSAGE_INVALID */
  note(socket: object, principal: Principal, data: string): void {
    const { appVersion = null, deviceIds = [], erased } = deviceReportIn(data)
    // The visitors of a public, read-only node must leave nothing on its disk.
    const ids = isAnonymousReader(principal) ? [] : deviceIds.map((id) => publicIdOf(this.#env, id))
    const device = erased === true ? undefined : ids[0]
    const { name, userName, authenticated } = principal
    const user = authenticated ? name : ''
    const owner = { user, userName: userName === user ? undefined : userName, appVersion }
    // A report may be parsed after its socket has closed.
    if (this.#sockets.has(socket)) this.#sockets.set(socket, { device, owner })
    this.#whenCurrent(() => {
      for (const other of ids) if (other !== device) this.#records.remove(other)
      if (device !== undefined) this.#records.put(device, owner)
      if (ids.length > 0) this.#schedule()
    })
  }

  /** Ends the wait for the socket's device after a restore. */
  markSeen(socket: object): void {
    const device = this.#sockets.get(socket)?.device
    this.#whenCurrent(() => {
      if (device !== undefined && this.#records.markSeen(device)) this.#schedule()
    })
  }

  /** Ends the wait for all devices, after a restore that has lost nothing. Call {@link read} first. */
  markAllSeen(): void {
    this.#records.markAllSeen()
    this.#schedule()
  }

  closed(socket: object): void {
    const device = this.#sockets.get(socket)?.device
    this.#sockets.delete(socket)
    if (device === undefined) return
    this.#records.touch(device)
    this.#schedule()
  }

  /** Removes the devices of a user who can never connect again. */
  async forget(user: string): Promise<void> {
    for (const [device, { owner }] of await this.#records.read())
      if (owner.user === user) this.#records.remove(device)
    await this.#records.save()
  }

  /** Returns all devices, and the versions of the connections that no row accounts for. */
  async read() {
    this.#touchConnected()
    const rows = await this.#records.read()
    const connected = new Set<string | undefined>()
    const otherVersions: (string | null)[] = []
    let unidentified = 0
    for (const socket of this.#sockets.values()) {
      if (socket === undefined) unidentified++
      else if (socket.owner.appVersion !== DASHBOARD_VERSION) {
        const { device = '', owner } = socket
        connected.add(device)
        if (rows.get(device)?.owner.appVersion !== owner.appVersion)
          otherVersions.push(owner.appVersion)
      }
    }
    const devices: Omit<ListedDevice, 'refused'>[] = Array.from(rows, ([device, row]) => ({
      device,
      ...row.owner,
      connected: connected.has(device),
      lastSeenMs: row.lastSeenMs,
    }))
    if (this.#records.hasUnsaved) this.#schedule()
    const { droppedUntilMs, nowMs } = this.#records
    return { devices, otherVersions, unidentified, droppedUntilMs, nowMs }
  }

  /** Resolves once the changes so far are saved. */
  stop(): Promise<void> {
    this.#isStopped = true
    this.#cancelSave?.()
    this.#cancelTouch?.()
    return this.#records.save().catch(this.#failed)
  }

  /** A server of a shared store may run through a restore. It must read the marks before it changes a row. */
  #whenCurrent(change: () => void): void {
    if (this.#records.isOutdated) this.#records.read().then(change).catch(this.#failed)
    else change()
  }

  #touchConnected(): void {
    for (const socket of this.#sockets.values())
      if (socket?.device !== undefined) this.#records.touch(socket.device)
  }

  #schedule(): void {
    if (this.#isStopped) return
    this.#cancelSave ??= this.#env.setTimer(SAVE_DELAY_MS, () => {
      this.#cancelSave = undefined
      this.#touchConnected()
      this.#records.save().catch(this.#failed)
    })
    // Also repeats a save that has failed.
    this.#cancelTouch ??= this.#env.setTimer(RESAVE_MS, () => {
      this.#cancelTouch = undefined
      if (this.#sockets.size > 0 || this.#records.hasUnsaved) this.#schedule()
    })
  }
}
