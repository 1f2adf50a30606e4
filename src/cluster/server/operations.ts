import { JSON_BODY, type Operation, ref } from '../../server/operation.ts'

/** Describes a route that takes and returns JSON. */
export function act(summary: string): Operation {
  const errors = [404, 409, 413, 415, 504]
  return { summary, answers: { 200: ref('Any') }, errors, body: JSON_BODY }
}

/** Describes a route that returns JSON. */
export function look(summary: string, ...query: string[]): Operation {
  return { summary, answers: { 200: ref('Any') }, errors: [404], query }
}
