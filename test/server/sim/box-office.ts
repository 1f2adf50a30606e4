import type { Connection } from '../../../src/core/commitment.ts'
import type { Env } from '../../../src/core/env.ts'
import { covers } from '../../../src/core/path.ts'
import { meaningsOf } from '../../../src/core/protocol/ping-parser.ts'
import { parseRequest } from '../../../src/core/protocol/requests-parser.ts'
import type { Principal } from '../../../src/server/access/access.ts'
import { Devices } from '../../../src/server/devices/devices.ts'
import { Recovery } from '../../../src/server/recovery/recovery.ts'
import { type Peer, Shop, type SocketRecovery } from '../../../src/sim/tills/shop.ts'
import { SUPERVISOR } from '../../../src/sim/tills/users.ts'
import type { World } from '../../../src/sim/world.ts'
import type { State } from '../../../src/state/state.ts'

/** The one user who has an account. The others are in the token file. */
export const ACCOUNT = SUPERVISOR

/** A lone node with the server's own code for devices. Its users may sell and see seats, but read no bills. */
export class BoxOffice extends Shop {
  /** Called when the node has checked the positions of a user's device. */
  onChecked: (user: string) => void = () => undefined
  /** Alters each socket, so that a test can inject a defect. */
  alter = (recovery: SocketRecovery) => recovery
  /** A defect: true to run a device's calls without first taking its copies. */
  skipsCopies = false
  #opened:
    { readonly state: State; readonly devices: Devices; readonly recovery: Recovery } | undefined

  /** Undefined until the node's present process listens. */
  get devices(): Devices | undefined {
    return this.#opened?.state === this.node.state ? this.#opened?.devices : undefined
  }

  get recovery(): Recovery | undefined {
    return this.devices && this.#opened!.recovery
  }

  /** Does what a server does before it listens. */
  async listen(world: World, env: Env): Promise<void> {
    const { store } = this.node
    const state = this.node.state!
    const warn = (fields: object, message: string) =>
      world.note(`${message}: ${'err' in fields ? String(fields.err) : JSON.stringify(fields)}`)
    const logger = { info: warn, warn, error: warn }
    const pause = state.parts.pause!
    const recovery: Recovery = new Recovery({
      store,
      env,
      logger,
      pause,
      devices: () => devices.list,
    })
    const devices = new Devices({
      state,
      store,
      env,
      logger,
      recovery,
      isAlone: () => true,
      files: () => undefined,
    })
    await devices.recovery.refresh()
    recovery.reopening.start()
    this.#opened = { state, devices, recovery }
  }

  override readableBy(user: string): string[] {
    return [...super.readableBy(user), 'seats/*']
  }

  override mayWrite(_user: string, path: string): boolean {
    return path.startsWith('sell/')
  }

  override connectionOf(user: string): Connection {
    return { caller: user, ended: new Set() }
  }

  override accept(token: string | undefined, peer: Peer, world: World) {
    return this.devices && super.accept(token, peer, world)
  }

  override openRecovery(user: string, { send, end }: Peer): SocketRecovery {
    const devices = this.devices!
    const { position } = devices.recovery
    const session = devices.opened({
      principal: this.#makePrincipal(user),
      position,
      send: (id, text) => send(`${id}\n${text}`),
      restart: end,
    })
    return this.alter({
      greeting: { alone: true, recovers: true, position, seals: true },
      serve: (text) => {
        const request = parseRequest(text)
        for (const ping of request.op === 'ping' ? meaningsOf(request) : [])
          if (ping.kind === 'device') session.identify(ping.report)
        if (request.op !== 'recover') return undefined
        return session.recover(request)?.then((answer) => {
          if (request.path === 'position') this.onChecked(user)
          return answer
        })
      },
      deliver: async (items, run) => {
        const { protect, beforeDelivery, onDelivered } = session.deliveryHooks
        if (!this.skipsCopies) await beforeDelivery?.(items.flat())
        protect?.(items.flat())
        const results = await run()
        await onDelivered?.(items, results)
        return results
      },
      sendPosition: () => session.sendPosition(),
      close: () => session.close(),
    })
  }

  #makePrincipal(name: string): Principal {
    return {
      name,
      authenticated: true,
      anonymous: false,
      isInTokenFile: name !== ACCOUNT,
      may: (verb, pattern) =>
        verb === 'read'
          ? this.readableBy(name).some((glob) => covers(glob, pattern))
          : verb === 'write' && this.mayWrite(name, pattern),
    }
  }
}
