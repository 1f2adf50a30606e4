/** Tills with little room sell and take photos, while tokens expire and the node's clock is wrong and set right. */
import { createHash, randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import * as fc from 'fast-check'
import { expect } from 'vitest'
import type { ClientError, ClientOptions, FileReference } from '../../src/client.ts'
import { scratchDir } from '../cli/command.ts'
import { Quota } from '../client/offline/quota.ts'
import { SocketCaller } from './callers.ts'
import { Node } from './node.ts'
import { weighted } from './programs.ts'
import type { Action, Run, Step } from './run.ts'
import { modelTest } from './scene.ts'

const HOUR_MS = 3_600_000
const MAX_HOURS = 3
const PATIENT = { timeout: 60_000, interval: 20 }

/** The hours by which the node's clock is fast. Each further hour ends a token, while its socket stays open. */
let hoursAhead = 0
const tokenFor = (hours: number) => `token-for-${hours}-hours-ahead`
const OFFICE = tokenFor(MAX_HOURS)

const sha = async (blob: Blob) =>
  createHash('sha256')
    .update(new Uint8Array(await blob.arrayBuffer()))
    .digest('hex')

/** Matches the stored rows that a node could give again: entries, delivered writes and files, and fetched files. */
const SPARE = /^\["copies"|"landed":true|^\["record","file .*"isUnsent":false/

const UNSENT = /^\["outbox"(?!.*"landed":true)|"isUnsent":true/

class Till extends SocketCaller {
  /** The data of the writes that this till has accepted, by path. */
  readonly accepted = new Map<string, unknown>()
  readonly folder: string
  sales = 0
  readonly #options: ClientOptions
  readonly #quota: Quota
  /** The rows that could have been evicted when an unsent write or file last found no room. */
  #spare: string[] = []
  #steps = Promise.resolve()
  #count = 0

  constructor(name: string, node: Node, { wire }: Run, bytes: number) {
    const quota = new Quota(bytes)
    const keep = [`${wire.prefix}shared/*`]
    const options = {
      offline: wire.prefix + name,
      keep,
      storage: quota.storage,
      token: () => tokenFor(hoursAhead),
    }
    super(name, node, options)
    this.#options = options
    this.#quota = quota
    this.folder = wire.prefix + name
    quota.onRefusal = (storage, rows) => {
      const isUnsent = (row: string) => /^\["outbox"(?!.*"landed":true)|"isCached":false/.test(row)
      if (storage.endsWith(' bytes of files') || rows.some(isUnsent))
        this.#spare = quota.rows.filter((row) => SPARE.test(row)).map((row) => row.slice(0, 60))
    }
  }

  /** Takes one step after the other, as a user does. */
  step(take: (count: number) => Promise<unknown>): Promise<void> {
    return (this.#steps = this.#steps.then(async () => {
      try {
        await take(++this.#count)
      } catch (error) {
        if ((error as ClientError).code !== 'SKERRY_STORAGE_FAILED') throw error
        expect(this.#spare, `${this.name} refused a write`).toEqual([])
      }
    }))
  }

  async sell(count: number): Promise<void> {
    const [path, data] = [`${this.folder}/sale${count}`, { lines: 'x'.repeat(2500) }]
    await this.client.batch([
      { op: 'set', path, data },
      { op: 'add', path: `${this.folder}/total`, data: { sales: 1 } },
    ])
    this.accepted.set(path, data)
    this.sales++
  }

  async takePhoto(count: number): Promise<void> {
    const photo = await this.client.files.put(new Blob([randomBytes(6000)]))
    await this.client.set(`${this.folder}/photo${count}`, { photo })
    this.accepted.set(`${this.folder}/photo${count}`, { photo })
  }

  async reload(): Promise<void> {
    this.cut()
    await this.client.close()
    this.client = this.connect(this.node.url, this.#options)
  }

  override async settle(): Promise<void> {
    this.isAway = false
    // After a change of token, `pending` leaves out the writes of the former one for a moment.
    const unsent = () => this.#quota.rows.filter((row) => UNSENT.test(row))
    await expect.poll(unsent, PATIENT).toEqual([])
    const done = { online: true, pending: 0, refused: [], overruled: [], files: { unsent: 0 } }
    await expect.poll(() => this.client.sync.state, PATIENT).toMatchObject(done)
  }
}

const tillsOf = ({ callers }: Run) => callers.filter((caller) => caller instanceof Till)

function atTill(
  op: string,
  take: (till: Till, count: number, run: Run) => Promise<unknown> | void,
): Action {
  return {
    op,
    play: (run, till) => (till as Till).step(async (count) => take(till as Till, count, run)),
  }
}

function clock(op: string, next: () => number): Action {
  return {
    op,
    play: async (run) =>
      void (await run.nodes[0]!.call('setClockAhead', (hoursAhead = next()) * HOUR_MS)),
  }
}

async function addArticle({ node, name }: Till, count: number, { wire }: Run): Promise<void> {
  const post = async (target: string, body: Uint8Array | string, type: string) => {
    const headers = { authorization: `Bearer ${OFFICE}`, 'content-type': type }
    const answer = await fetch(`${node.url}/${target}`, { method: 'POST', headers, body })
    expect(answer.status).toBe(200)
    return answer.json()
  }
  const photo = await post('_skerry/files', randomBytes(5000), 'image/png')
  const article = JSON.stringify({ photo, text: 'x'.repeat(500) })
  await post(`${wire.prefix}shared/${name}-${count}`, article, 'application/json')
}

const work = fc.constantFrom(
  atTill('sell', (till, count) => till.sell(count)),
  atTill('take a photo', (till, count) => till.takePhoto(count)),
  atTill('the office adds an article', addArticle),
)

const faults = fc.constantFrom(
  atTill('cut', (till) => till.cut()),
  atTill('go away', (till) => void ((till.isAway = true) && till.cut())),
  atTill('reload', (till) => till.reload()),
  atTill('try to store all again', (till) => till.client.sync.retry()),
  clock('the clock gains an hour, and the token expires', () =>
    Math.min(MAX_HOURS, hoursAhead + 1),
  ),
  clock('the clock is set right', () => 0),
)

modelTest('a till refuses no write while something could be evicted, and all of them arrive', {
  runs: 2,
  async nodes() {
    const tokens = Array.from({ length: MAX_HOURS + 1 }, (_, hours) => ({
      ...{ name: 'till', token: tokenFor(hours), rights: [{ verbs: ['read', 'write'] }] },
      expires: new Date(Date.now() + (hours + 0.9) * HOUR_MS),
    }))
    const tokenFile = `${scratchDir()}/tokens.json`
    writeFileSync(tokenFile, JSON.stringify({ tokens }))
    return [await Node.open({ tokenFile, tokenGraceMs: 24 * HOUR_MS })]
  },
  callers: {
    small: (...given) => new Till(...given, 30_000),
    tiny: (...given) => new Till(...given, 12_000),
  },
  async prepare(run) {
    await run.take(
      run.callers[0]!,
      clock('', () => 0),
    )
    // Let the till date its total by the right clock. One from the future would overrule the sales made offline.
    for (const till of tillsOf(run)) {
      await till.reload()
      await till.settle()
      await till.client.set(`${till.folder}/total`, { sales: 0 })
    }
  },
  steps: weighted<Step['does']>([2, work], [1, faults]),
  async check(run) {
    const listed = (glob: string) =>
      run.nodes[0]!.call('list', glob) as Promise<
        { path: string; data: { photo?: FileReference } }[]
      >
    for (const till of tillsOf(run)) {
      const { folder, accepted, sales, client } = till
      const own = await listed(`${folder}/*`)
      expect(Object.fromEntries(own.map(({ path, data }) => [path, data]))).toEqual({
        ...Object.fromEntries(accepted),
        [`${folder}/total`]: { sales },
      })
      // The till has fetched each picture, or says that it has no room.
      const isAtRest = ({ files, noRoomFor } = client.sync.state) =>
        files.missing === 0 || noRoomFor.includes('files')
      await expect.poll(() => isAtRest(), PATIENT).toBe(true)
      const other = till.connect(till.node.url, { token: OFFICE })
      for (const { path, data } of [...own, ...(await listed(`${run.wire.prefix}shared/*`))]) {
        for (const reader of data.photo ? [client, other] : [])
          expect(await sha(await reader.files.get(path, data.photo!))).toBe(data.photo!.$file)
      }
      await other.close()
    }
  },
})
