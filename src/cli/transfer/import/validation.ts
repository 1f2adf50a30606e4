import { withoutBatchPrefix } from '../../../core/error-reasons.ts'
import { SkerryError, skerryError } from '../../../core/errors.ts'
import { jsonElements, jsonMembers } from '../../../core/json.ts'
import type { Validation } from '../../../features/transfer/comparison.ts'
import type { RecordWrite } from './effects.ts'

/** Sends a batch to the node's route that validates it. */
type Validate = (batch: readonly RecordWrite[]) => Promise<string>

/** A line of the file that the node would refuse. */
export class Refusal extends SkerryError {
  constructor({ code, status }: SkerryError, file: string, line: number, why: string) {
    super(code, status, `line ${line} of ${file}: ${why}; nothing was written`)
  }
}

/** Checks the batches of an import in turn. The node sees each by itself, so unique values are followed here. */
export class Validator {
  readonly #validate: Validate
  readonly #file: string
  /** Maps each value of a unique field to the line of the file that claims it. */
  readonly #taken = new Map<string, number>()
  /** The values of unique fields that earlier batches of this import release, as JSON. */
  readonly #freed = new Set<string>()

  constructor(validate: Validate, file: string) {
    this.#validate = validate
    this.#file = file
  }

  /** @throws Refusal, or the error of the request */
  async check(batch: readonly RecordWrite[]): Promise<void> {
    for (let rest = batch; rest.length > 0;) {
      try {
        const answer: unknown = JSON.parse(await this.#validate(rest))
        if (Array.isArray(answer) && answer.length === rest.length)
          return this.#note(rest, answer as Validation[])
        throw skerryError('ANSWER_INVALID', 'it does not check each record')
      } catch (error) {
        if (!(error instanceof SkerryError)) throw error
        const write = rest[(error as { item?: number }).item ?? -1]
        if (write === undefined || error.code.endsWith('_TOO_HEAVY')) throw error
        if (error.code !== 'SKERRY_VALUE_TAKEN' || !this.#hasFreedValue(write))
          throw new Refusal(error, this.#file, write.line, withoutBatchPrefix(error.message))
        rest = rest.filter((each) => each !== write)
      }
    }
  }

  #note(batch: readonly RecordWrite[], validations: readonly Validation[]): void {
    for (const [item, { takes, frees }] of validations.entries()) {
      const { line } = batch[item]!
      for (const [, , value] of frees) this.#freed.add(value)
      for (const claim of takes) {
        const other = this.#taken.get(claim.join('\n'))
        if (other !== undefined) {
          const why = `'${claim[1]}' must be unique, and line ${other} has ${claim[2]} too`
          throw new Refusal(skerryError('VALUE_TAKEN', claim[0], claim[1]), this.#file, line, why)
        }
        this.#taken.set(claim.join('\n'), line)
      }
    }
  }

  /** True if a write sets a unique value that is in use now, but that an earlier batch releases. */
  #hasFreedValue({ data, patched }: RecordWrite): boolean {
    const values = patched
      ? jsonElements(data).map((operation) => jsonMembers(operation).get('value')!)
      : [...jsonMembers(data).values()]
    return values.some((value) => this.#freed.has(value))
  }
}
