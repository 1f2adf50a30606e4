import { expect, onTestFinished, vi } from 'vitest'
import { FolderBucket } from '../../../src/features/backup/server/folder-bucket.ts'
import type { BackupOptions, Reads, ServerOptions } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { SendingNode } from './continuous.ts'

/** Gives each call the next number, in an invoice that has the call's arguments. */
const bill = {
  async run(read: Reads, order: unknown) {
    const number = ((await read.get<{ last: number }>('numbers'))?.data.last ?? 0) + 1
    return {
      result: number,
      writes: [
        { op: 'set', path: 'numbers', data: { last: number } },
        { op: 'set', path: `a/${number}`, data: order },
      ] as const,
    }
  },
}

export const BILLING = { actions: { 'bill/*': bill } }

/** Records the requests to folder buckets, and holds back those that the test names. */
export class HeldBucket {
  /** Each as `METHOD NAME`. */
  readonly requests: string[] = []
  readonly held: (() => void)[] = []
  readonly #spies: { mockRestore(): void }[] = []
  #pattern: RegExp | undefined

  constructor() {
    for (const method of ['put', 'get', 'getNote', 'list'] as const) {
      const original = FolderBucket.prototype[method] as (...given: unknown[]) => Promise<never>
      const pass = (name: unknown) => this.#pass(`${method} ${name as string}`)
      const spy = vi.spyOn(FolderBucket.prototype, method)
      spy.mockImplementation(async function (this: FolderBucket, ...given: unknown[]) {
        await pass(given[0])
        return original.apply(this, given)
      })
      this.#spies.push(spy)
    }
    onTestFinished(() => this.stopRecording())
  }

  stopRecording(): void {
    for (const spy of this.#spies.splice(0)) spy.mockRestore()
  }

  get segmentCount(): number {
    return this.requests.filter((request) => /^put .*\/log\//.test(request)).length
  }

  hold(pattern = /^put /): void {
    this.#pattern = pattern
    onTestFinished(() => this.release())
  }

  release(): void {
    this.#pattern = undefined
    this.releaseHeld()
  }

  /** Lets only the requests pass that have come so far. */
  releaseHeld(): void {
    for (const resume of this.held.splice(0)) resume()
  }

  async whenHolding(): Promise<void> {
    await expect.poll(() => this.held.length, { interval: 2 }).toBeGreaterThan(0)
  }

  async #pass(request: string): Promise<void> {
    this.requests.push(request)
    if (this.#pattern?.test(request)) await new Promise<void>((resume) => this.held.push(resume))
  }
}

/** A node that has its base, and sends a segment only if somebody waits for it. */
export async function startWaiting(options: ServerOptions = BILLING, backup: BackupOptions = {}) {
  const bucket = new HeldBucket()
  const node = await new SendingNode(scratchDir()).start({ within: '30m', ...backup }, options)
  await expect.poll(() => node.bases, { interval: 5 }).toHaveLength(1)
  const { server } = node
  const request = (path: string, init?: RequestInit) => fetch(`${node.server.url}/${path}`, init)
  const post = (path: string, data: unknown) =>
    request(path, { method: 'POST', body: JSON.stringify(data) })

  /** Commits a call, and resolves without telling anybody of it. `answer` is its response. */
  async function decide(order: unknown = {}) {
    const { seq } = node.server.store
    const answer = post('bill/*', order)
    await expect.poll(() => node.server.store.seq, { interval: 2 }).toBeGreaterThan(seq)
    return { answer }
  }

  /** Shows that an output stays in the node while the bucket holds a request. */
  async function expectPending(output: Promise<unknown>): Promise<void> {
    let hasLeft = false
    void Promise.allSettled([output]).then(() => (hasLeft = true))
    await bucket.whenHolding()
    // An output that does not wait would overtake these.
    for (let round = 0; round < 10; round++) await (await request('healthz')).text()
    expect(hasLeft, 'the output has left before the bucket had its commits').toBe(false)
  }

  /** Resolves to the output once the bucket is released. */
  async function expectHeld<T>(output: Promise<T>): Promise<T> {
    await expectPending(output)
    bucket.release()
    return output
  }

  return { bucket, node, server, request, post, decide, expectPending, expectHeld }
}
