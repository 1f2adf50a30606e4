import { SkerryError } from '../../src/core/errors.ts'
import { deliveredJson, type DeliveredWrite } from '../../src/core/protocol/delivery.ts'
import { type DeliveryResult, readDelivery } from '../../src/state/writes/client-write.ts'
import type { Writer } from '../../src/store/store.ts'

export type Call = readonly [kind: 'set' | 'patch' | 'add' | 'delete', path: string, data?: string]

/** Dates and prints writes as the outbox of a device does. */
export class Till {
  readonly client: string
  #last = 0n

  constructor(digit: string) {
    this.client = digit.repeat(32)
  }

  /** Prints one call as a single write, and several as a batch. They are dated `time`, or just after the last. */
  print(calls: readonly Call[], time: bigint, immediate = false): string {
    const position = { outbox: this.client, after: this.#last, immediate }
    if (time > this.#last) this.#last = time
    const parts = calls.map(([kind, path, data]): DeliveredWrite => {
      return { kind, path, data, stamp: ++this.#last, stepMs: 0 }
    })
    if (parts.length === 1) return deliveredJson({ ...parts[0]!, position })
    const data = `[${parts.map(deliveredJson).join()}]`
    return deliveredJson({ kind: 'batch', path: parts[0]!.path, data, stamp: this.#last, position })
  }
}

export function readMessage(texts: readonly string[], by?: Writer) {
  return readDelivery(`[${texts.join()}]`, by)
}

export function describeResult(result: DeliveryResult): string {
  return result instanceof SkerryError ? `${result.code} ${result.message}` : result
}
