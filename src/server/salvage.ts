import type { Env } from '../core/env.ts'
import { SkerryError } from '../core/errors.ts'
import type { Store } from '../store/store.ts'
import type { Logger } from './log.ts'

/** How a step fails if it, or a check beside it, meets a damaged page. The store then salvages its database. */
const DAMAGE_CODES: ReadonlySet<string> = new Set([
  'SKERRY_STORE_UNREADABLE',
  'SKERRY_STORE_FAILED',
  'SKERRY_WRITE_FAILED',
])

const POLL_MS = 100

/** The most polls of a disk that fails while no salvage runs. */
const MAX_POLLS = 50

/**
 * Runs a step of a node's start, and once more if it meets damage.
 * @param salvaged resolves when the second attempt may begin. Default: at once, for a step that opens the store anew.
 */
export async function retryAfterDamage<T>(
  step: () => T | Promise<T>,
  logger: Logger | undefined,
  salvaged?: () => Promise<void>,
): Promise<T> {
  try {
    return await step()
  } catch (error) {
    if (!(error instanceof SkerryError && DAMAGE_CODES.has(error.code))) throw error
    logger?.warn({ err: error }, 'the disk failed during the start; the node tries once more')
    await salvaged?.()
    return step()
  }
}

/** Resolves once an open store works again after a failure, or it is clear that no salvage will help. */
export async function untilSalvaged({ disk }: Store, env: Env): Promise<void> {
  for (let polls = 0; polls < MAX_POLLS; polls++) {
    await new Promise<void>((resolve) => env.setTimer(POLL_MS, resolve))
    await disk.reopening
    if (disk.trouble?.kind !== 'failed') return
  }
}
