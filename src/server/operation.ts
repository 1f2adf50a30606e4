/** A JSON Schema. */
export type Schema = Readonly<Record<string, unknown>>

/** Describes the format of a response body: a JSON Schema for JSON, or a content type for text or binary data. */
export type Answer = Schema | string

/** The description of one route, for `/openapi.json` and the manual. */
export interface Operation {
  readonly summary: string
  /** Responses by status, apart from errors; null means no body. */
  readonly answers: Readonly<Record<number, Answer | null | readonly (Answer | null)[]>>
  /** Error statuses besides the common ones. */
  readonly errors?: readonly number[]
  readonly query?: readonly string[]
  /** True if the route can change all entries of a glob, so that it must refuse a search. */
  readonly isBulk?: true
  readonly headers?: readonly string[]
  readonly responseHeaders?: Readonly<Record<string, string>>
  /** Content types of the request body. */
  readonly body?: readonly string[]
  /** In place of `body`: OpenAPI's media type object for each content type, if their bodies differ. */
  readonly bodies?: Readonly<Record<string, Schema>>
}

export const JSON_BODY = ['application/json']
export const NDJSON = 'application/x-ndjson'

/** Refers to a named schema of the OpenAPI document. */
export function ref(name: string): Schema {
  return { $ref: `#/components/schemas/${name}` }
}

export function listOf(items: Schema): Schema {
  return { type: 'array', items }
}
