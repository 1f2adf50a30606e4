import { cp } from 'node:fs/promises'
import * as fc from 'fast-check'
import { expect, onTestFinished, test } from 'vitest'
import type { Client, ClientError } from '../../src/client.ts'
import { createServer, type Server } from '../../src/index.ts'
import { restoreBackup } from '../../src/assembly/restore.ts'
import { Cutter } from '../browser/cutter.ts'
import { scratchDir } from '../cli/command.ts'
import { connected } from '../client/connected.ts'
import { HOUR_MS, SkippingClock } from '../state/feed/scene.ts'
import { freePort } from '../support/free-port.ts'
import { runningNode } from '../server/running.ts'
import { firstSeed, runCount } from '../support/tiers.ts'

// Followers keep copies of an office, and are stopped and started at random. Meanwhile a shop and a till deliver late,
// globs are deleted, entries expire, days pass, and the office is restarted and restored. A follower that has caught up
// must have the office's data. It may get a 410 on the way, but only after a restore or a day's absence.

const SEED = firstSeed()
const RUNS = runCount(2, { soak: 10 })

const GLOBS = ['sales/*', 'carts/*']

class Follower {
  /** True once the office was restored. A copied directory may learn of that much later, from its shop. */
  isAfterRestore = false
  hoursBehind = 0
  readonly #glob: string
  readonly #copy = new Map<string, unknown>()
  #cursor: string | undefined
  #running: { stop: AbortController; ended: Promise<void> } | undefined

  constructor(glob: string) {
    this.#glob = glob
  }

  start(client: Client): void {
    const stop = new AbortController()
    this.#running ??= { stop, ended: this.#follow(client, { signal: stop.signal }) }
  }

  async stop(): Promise<void> {
    this.#running?.stop.abort()
    await this.#running?.ended
    this.#running = undefined
  }

  /** Handles some changes, and dies before it has saved its cursor. */
  async crash(client: Client, after: number): Promise<void> {
    await this.stop()
    await this.#follow(client, { once: true }, after)
  }

  async expectInStep(client: Client, office: Server): Promise<void> {
    await this.stop()
    for (let seq; seq !== office.store.seq;) {
      seq = office.store.seq
      await this.#follow(client, { once: true })
      const entries = await office.state.list(this.#glob)
      // Late deliveries and expiries may still arrive.
      if (seq !== office.store.seq || office.store.isDeleting(this.#glob)) seq = undefined
      else expect(this.#copy).toEqual(new Map(entries.map(({ path, data }) => [path, data])))
    }
    this.hoursBehind = 0
  }

  async #follow(client: Client, how: object, most = Infinity): Promise<void> {
    const saveCursor = (cursor: string) => (this.#cursor = cursor)
    try {
      for await (const change of client.follow(this.#glob, {
        ...how,
        after: this.#cursor,
        saveCursor,
      })) {
        if (change.deleted) this.#copy.delete(change.path)
        else this.#copy.set(change.path, change.data)
        if (most-- === 0) return
      }
    } catch (error) {
      expect((error as ClientError).code).toBe('SKERRY_CURSOR_GONE')
      const hasCause = /too old/.test(String(error)) ? this.hoursBehind >= 24 : this.isAfterRestore
      expect(hasCause, String(error)).toBe(true)
      this.#copy.clear()
      this.#cursor = undefined
      await this.#follow(client, how, most)
    }
  }
}

const KINDS = [
  ...'set set set set delete delete cart cart shop shop shop shopDelete till deleteAll'.split(' '),
  ...'cut mend hours hours days absence restart backup restore'.split(' '),
  ...'start start stop crash check check'.split(' '),
]

const programs = fc.array(fc.record({ kind: fc.constantFrom(...KINDS), n: fc.nat(99) }), {
  minLength: 60,
  maxLength: 60,
})

test.each(Array.from({ length: RUNS }, (_, run) => SEED + run))(
  "a follower that is stopped and started ends with the node's data, and gets a 410 only with cause, seed %i",
  async (seed) => {
    const [clock, port, dir] = [new SkippingClock(), await freePort(), scratchDir()]
    const filters = { 'carts/*': { ttlMs: 2 * HOUR_MS } }
    let [data, directories] = [`${dir}/0`, 0]
    let office!: Server
    const open = async () => {
      office = await createServer(
        { id: 'office', port, data, filters, keepTombstones: 0 },
        clock.env,
      )
      await office.listen()
    }
    await open()
    onTestFinished(() => office.close())
    const line = await Cutter.open(port)
    const shop = await runningNode({ id: 'shop', leader: `http://${line.host}` }, clock.env)
    const client = connected(office.url)
    const followers = [...GLOBS, '*/*'].map((glob) => new Follower(glob))
    onTestFinished(async () => void (await Promise.all(followers.map((each) => each.stop()))))

    /** Fills a new directory with what the office stored at the last backup. */
    let restore: ((into: string) => Promise<unknown>) | undefined
    const pass = async (hours: number) => {
      for (const follower of followers) follower.hoursBehind += hours + 0.1
      await clock.collect(90_000, 2)
      await clock.collect(hours * HOUR_MS, 2)
    }
    const restart = async (meanwhile?: () => Promise<unknown>) => {
      await office.close()
      await meanwhile?.()
      await open()
    }
    const steps: Record<string, (n: number) => unknown> = {
      set: (n) => office.state.set(`sales/${n % 6}`, n),
      delete: (n) => office.state.delete(`sales/${n % 6}`),
      cart: (n) => office.state.set(`carts/${n % 4}`, n),
      shop: (n) => shop.state.set(`sales/${n % 8}`, -n),
      shopDelete: (n) => shop.state.delete(`sales/${n % 8}`),
      till: (n) => {
        const stamp = office.store.time() - BigInt(n) * 3_600_000_000_000n
        const sale = { kind: 'set', path: `sales/till-${n % 3}`, data: `${n}`, stamp } as const
        return office.state.text.deliver(`${n}`.padStart(32, '0'), [sale])
      },
      async deleteAll(n) {
        // So many entries are deleted by one record, and their tombstones follow later.
        const paths = Array.from({ length: n < 30 ? 600 : 0 }, (_, at) => `sales/bulk-${at}`)
        await office.state.batch(
          paths.concat('sales/0').map((path) => ({ op: 'set', path, data: n })),
        )
        await followers[0]!.crash(client, 300)
        await office.state.delete('sales/*')
      },
      cut: () => line.cut(),
      mend: () => (line.mend(), pass(1)),
      hours: (n) => pass(1 + (n % 5)),
      days: () => pass(30),
      /** A follower stays away until the office has forgotten the delete of an entry that it has. */
      async absence(n) {
        await office.state.set('sales/cancelled', n)
        await followers[0]!.expectInStep(client, office)
        await office.state.delete('sales/cancelled')
        const { seq } = office.store
        line.mend()
        // The tombstone also waits for the shop, whose link may be down.
        await expect
          .poll(() => pass(130).then(() => office.store.purgedSeq))
          .toBeGreaterThanOrEqual(seq)
      },
      restart: () => restart(),
      async backup(n) {
        const copy = `${dir}/${++directories}`
        if (n % 2) await office.backupTo(copy)
        else await restart(() => cp(data, copy, { recursive: true }))
        restore = (into) =>
          n % 2 ? restoreBackup(copy, into) : cp(copy, into, { recursive: true })
      },
      async restore() {
        if (restore === undefined) return steps['backup']!(1)
        for (const follower of followers) follower.isAfterRestore = true
        return restart(() => restore!((data = `${dir}/${++directories}`)))
      },
      start: (n) => followers[n % 3]!.start(client),
      stop: (n) => followers[n % 3]!.stop(),
      crash: (n) => followers[n % 3]!.crash(client, n % 4),
      check: (n) => followers[n % 3]!.expectInStep(client, office),
    }

    const [program] = await fc.sample(fc.noBias(programs), { seed, numRuns: 1 })
    for (const { kind, n } of program!) await steps[kind]!(n)
    for (const follower of followers) await follower.expectInStep(client, office)
    await steps['absence']!(0)
    await steps['mend']!(0)
    for (const follower of followers) await follower.expectInStep(client, office)
  },
)
