import type { ServerResponse } from 'node:http'
import { skerryError } from '../../../core/errors.ts'

/** Limit on the imports whose request order is tracked at the same time. */
const MAX_IMPORTS = 100
const MAX_WAITING = 8

const PLACE = /^(\S{1,64}) (\d{1,12})$/

/** The pending result of one import request. `isMerged` resolves to true if the request's entries were stored. */
interface Outcome {
  readonly isMerged: Promise<boolean>
  readonly settle: (isMerged: boolean) => void
}

interface Import {
  /** The outcomes of recent requests, by request number. */
  readonly outcomes: Map<number, Outcome>
  /** The number of the latest request that was allowed to write; -1 before the first. */
  reached: number
}

/**
 * Applies the pipelined requests of a bulk import in order. The node can parse one request while it commits the
 * previous one. Once a request fails, all later requests are rejected.
 */
export class ImportOrder {
  /** The bulk imports in progress, by the name that the client gave each. Least recently used first. */
  readonly #imports = new Map<string, Import>()

  /**
   * Runs one request of a bulk import, keeping the import's requests in order.
   * @param place the import's name and the request's number, counted from 0
   * @param response the HTTP response; closing it ends the wait for the previous request
   * @param work handles the request; it must await `turn()` before writing
   * @throws SKERRY_IMPORT_UNORDERED if this server did not apply the previous request
   */
  async run<T>(
    place: string,
    response: ServerResponse,
    work: (turn: () => Promise<void>) => Promise<T>,
  ): Promise<T> {
    const [, name, digits] = PLACE.exec(place) ?? []
    if (name === undefined) throw skerryError('REQUEST_INVALID', 'an import has a name and number')
    const number = Number(digits)
    const known = this.#importOf(name, number)
    const before = outcomeOf(known, number - 1)
    const own = outcomeOf(known, number)
    // If the previous request never arrives, this one must not wait for ever.
    response.once('close', () => before.settle(false))
    const turn = async (): Promise<void> => {
      const isNext = (await before.isMerged) && number > known.reached
      if (!isNext) throw skerryError('IMPORT_UNORDERED')
      known.reached = number
      known.outcomes.delete(number - 1)
    }
    try {
      const result = await work(turn)
      own.settle(true)
      return result
    } catch (error) {
      own.settle(false)
      throw error
    }
  }

  #importOf(name: string, number: number): Import {
    const known = this.#imports.get(name) ?? newImport(number)
    if (number <= known.reached || known.outcomes.size > MAX_WAITING) {
      throw skerryError('IMPORT_UNORDERED')
    }
    this.#imports.delete(name)
    this.#imports.set(name, known)
    if (this.#imports.size > MAX_IMPORTS) this.#imports.delete(this.#imports.keys().next().value!)
    return known
  }
}

/**
 * Creates the state that keeps a new import's requests in order.
 * @throws SKERRY_IMPORT_UNORDERED unless `number` is 0. Earlier requests then went to another node, or came before a
 * restart.
 */
function newImport(number: number): Import {
  if (number > 0) throw skerryError('IMPORT_UNORDERED')
  const known = { outcomes: new Map<number, Outcome>(), reached: -1 }
  outcomeOf(known, -1).settle(true)
  return known
}

function outcomeOf({ outcomes }: Import, number: number): Outcome {
  const known = outcomes.get(number)
  if (known !== undefined) return known
  const { promise: isMerged, resolve: settle } = Promise.withResolvers<boolean>()
  const outcome = { isMerged, settle }
  outcomes.set(number, outcome)
  return outcome
}
