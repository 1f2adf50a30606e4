import { messageOf } from '../../core/errors.ts'
import { keysOf, type StandardIssue } from '../../core/issues.ts'
import { fieldAt, stepTo, type Violation } from './violation.ts'

interface Outcome {
  readonly value?: unknown
  readonly issues?: readonly StandardIssue[] | undefined
}

/** A schema of zod, valibot, or another library that follows [Standard Schema](https://standardschema.dev). */
export interface StandardSchema {
  readonly '~standard': {
    readonly vendor: string
    readonly validate: (value: unknown) => Outcome | Promise<Outcome>
  }
}

export function isStandardSchema(schema: unknown): schema is StandardSchema {
  const given = schema as (Partial<StandardSchema> & { $schema?: unknown }) | null | undefined
  // The JSON Schemas that zod makes have `~standard` too.
  return typeof given?.['~standard']?.validate === 'function' && given.$schema === undefined
}

/** The part by which a library offers its schema as JSON Schema. See https://standardschema.dev/json-schema. */
interface Convertible {
  readonly jsonSchema?: { input(options: { target: string }): Record<string, unknown> }
}

/** Returns the JSON Schema of the values that a schema accepts; undefined if its library gives none. */
export function offeredJsonSchema(schema: StandardSchema): Record<string, unknown> | undefined {
  try {
    return (schema['~standard'] as Convertible).jsonSchema?.input({ target: 'draft-2020-12' })
  } catch {
    // Libraries throw for a check that JSON Schema can't express.
    return undefined
  }
}

/** The result of a check: how the value violates the schema, or else what the schema makes of it. */
export interface Verdict {
  readonly violation?: Violation
  readonly output?: unknown
}

export function checkByStandard(value: unknown, schema: StandardSchema): Verdict {
  try {
    const outcome = schema['~standard'].validate(value)
    if ('then' in outcome) {
      // The write is refused in any case. An unhandled rejection would end the process.
      outcome.catch(() => undefined)
      return blameSchema(
        'a check of the schema is asynchronous or has thrown; checks must be synchronous, and must not throw',
      )
    }
    return judge(outcome)
  } catch (error) {
    return blameThrow(error)
  }
}

/** Like {@link checkByStandard}, for a schema that may be asynchronous. */
export async function awaitStandard(value: unknown, schema: StandardSchema): Promise<Verdict> {
  try {
    return judge(await schema['~standard'].validate(value))
  } catch (error) {
    return blameThrow(error)
  }
}

function judge({ issues, value }: Outcome): Verdict {
  if (!issues) return { output: value }
  const { message = 'no reason given', path } = issues[0] ?? {}
  const field = keysOf(path)
  const fault = `${fieldAt(field.map(stepTo).join(''))} is refused: ${message}`
  return { violation: { fault, field, issues: () => issues } }
}

function blameThrow(error: unknown): Verdict {
  return blameSchema(`a check of the schema has thrown: ${messageOf(error)}`)
}

/** Refuses a value for a fault of the schema, which no field of a form can mend. */
export function blameSchema(fault: string): Verdict {
  return { violation: { fault, field: [], issues: () => [] } }
}
