import { EVERYTHING, intersect } from '../../core/path.ts'
import type { ActionDescription } from '../../state/rules/actions.ts'
import type { Principal } from '../access/access.ts'
import { type Operation, ref, type Schema } from '../operation.ts'
import { embedded } from './embedding.ts'
import { operations } from './operations.ts'

/** What an action adds to the OpenAPI document. */
export interface ActionRoute {
  readonly pattern: string
  /** In OpenAPI's form, such as `/co/{segment2}/book/{id}`. */
  readonly path: string
  /** The parameters in `path`. */
  readonly parameters: readonly Schema[]
  readonly operation: Operation
  /** The schema of its arguments and that schema's definitions, by their names in the document. */
  readonly schemas: Readonly<Record<string, Schema>>
}

/** A call is an ordinary write, with further errors. */
const WRITE = operations['POST /*']!

const ID =
  'A new id for the call, or `*` to let the node choose one. A repeat under the same id counts once.'

export function actionRoutes(actions: readonly ActionDescription[]): ActionRoute[] {
  const names = new Set<string>()
  return actions.map(({ pattern, schema }) => {
    const name = unusedName(pattern, names)
    names.add(name)
    const schemas = schema && embedded(schema, name)
    const operation = {
      ...WRITE,
      summary: `Calls the action ${pattern}. Answers 409 if it refuses, 424 if it fails, and 503 if what it reads keeps changing.`,
      answers: { 200: ref('Called'), 202: ref('Called') },
      errors: [...WRITE.errors!, 409, 424],
      bodies: { 'application/json': { schema: ref(schemas ? name : 'Any') } },
    }
    return { pattern, ...templateOf(pattern), operation, schemas: schemas ?? {} }
  })
}

/** True for an administrator, and for a caller who may make at least some calls of the action. */
export function mayKnow(principal: Principal, pattern: string): boolean {
  if (principal.may('admin', EVERYTHING) || principal.may('write', pattern)) return true
  const conditional = principal.conditions?.('write', pattern).flatMap(({ paths }) => paths) ?? []
  const granted = [...(principal.paths?.('write') ?? []), ...conditional]
  return granted.some((each) => intersect(each, pattern) !== undefined)
}

function templateOf(pattern: string): Pick<ActionRoute, 'path' | 'parameters'> {
  const parameters: Schema[] = []
  const segments = pattern.split('/').map((segment, at, all) => {
    if (segment !== '*') return encodeURIComponent(segment)
    const isId = at === all.length - 1
    const name = isId ? 'id' : `segment${at + 1}`
    const about = isId && { description: ID, example: '*' }
    parameters.push({ name, in: 'path', required: true, schema: { type: 'string' }, ...about })
    return `{${name}}`
  })
  return { path: `/${segments.join('/')}`, parameters }
}

/** Names the schema of an action's arguments, such as `BookArguments`. Generators make a class of that name. */
function unusedName(pattern: string, used: ReadonlySet<string>): string {
  const words = pattern.match(/[A-Za-z0-9]+/g) ?? []
  const stem = `${words.map((word) => word[0]!.toUpperCase() + word.slice(1)).join('')}Arguments`
  let name = stem
  for (let n = 2; used.has(name); n++) name = `${stem}${n}`
  return name
}
