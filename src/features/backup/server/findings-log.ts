import type { Finding } from '../../../core/fleet/findings.ts'
import { type Logger, warnOperator } from '../../../server/log.ts'

/** Logs each finding once, for as long as it lasts. */
export class FindingsLog {
  readonly #logger: Logger | undefined
  #loggedAdvice: readonly string[] = []

  constructor(logger: Logger | undefined) {
    this.#logger = logger
  }

  update(findings: readonly Finding[]): void {
    // Compare the advice, since a cause may name the new folder of each retry.
    for (const { says, advice } of findings)
      if (!this.#loggedAdvice.includes(advice))
        warnOperator(this.#logger, {}, `this node ${says} ${advice}`)
    this.#loggedAdvice = findings.map(({ advice }) => advice)
  }
}
