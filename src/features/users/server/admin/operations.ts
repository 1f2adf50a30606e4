import { listOf, type Operation, type Schema } from '../../../../server/operation.ts'
import { INVITATION_HOURS, PAGE_SIZE, SHOP_STATES } from '../../admin-api.ts'

/** Room for 256 roles and 256 places of ordinary length. */
export const MAX_ADMIN_BYTES = 65_536

/** Anybody may send these bodies. The longest name and two passwords fit, also in escapes. */
export const MAX_PUBLIC_BYTES = 8192

const text = { type: 'string' }
const flag = { type: 'boolean' }
const texts = listOf(text)

function object(required: Record<string, Schema>, optional: Record<string, Schema> = {}): Schema {
  return {
    type: 'object',
    required: Object.keys(required),
    properties: { ...required, ...optional },
  }
}

/** An unknown field is refused, since ignoring a misspelt `at` would admit the user to the leader. */
function request(...fields: Parameters<typeof object>): Schema {
  return { ...object(...fields), additionalProperties: false }
}

const name = { ...text, minLength: 1, maxLength: 128 }
const roles = { ...texts, minItems: 1, maxItems: 256 }
const at = { ...texts, maxItems: 256, description: 'places such as north/*; empty for this node' }

/** The request bodies, for OpenAPI and for validation. */
export const BODIES = {
  add: request({ name, roles }, { at }),
  change: { ...request({}, { name, roles, at }), minProperties: 1 },
  invite: request({}, { revokePassword: flag }),
  lookUp: request({ code: text }),
  password: request({ password: text }, { code: text, name: text, oldPassword: text }),
}

const user = object(
  {
    id: text,
    name: text,
    roles: texts,
    at: texts,
    unknownPlaces: texts,
    credential: { ...text, enum: ['password', 'PIN', 'none'] },
    locked: flag,
    hasToken: flag,
    version: text,
  },
  { invitedUntil: text },
)
const shop = object(
  { node: text, state: { ...text, enum: SHOP_STATES } },
  { place: text, asOfMs: { type: 'number' }, fault: text },
)
const invited = object({ person: user, invitation: object({ code: text, expires: text }) })
const ownAccount = object({ name: text, at: texts, allowsPin: flag })

function json(schema: Schema, maxBytes: number) {
  return {
    'application/json': { schema: { ...schema, description: `At most ${maxBytes} bytes.` } },
  }
}

const ERRORS = [404, 408, 413, 415, 503]
const CONDITIONAL = { headers: ['If-Match'], errors: [...ERRORS, 412] }

export const adminOperations: Readonly<Record<string, Operation>> = {
  'GET /_skerry/people': {
    summary: `Lists up to ${PAGE_SIZE} users, and which nodes have the latest change.`,
    query: ['search', 'offset'],
    answers: {
      200: object({
        total: { type: 'integer' },
        people: listOf(user),
        roles: texts,
        teamRoles: texts,
        places: texts,
        shops: listOf(shop),
      }),
    },
    errors: [404, 503],
  },
  'POST /_skerry/people': {
    summary: 'Adds a user without a password, and invites them.',
    bodies: json(BODIES.add, MAX_ADMIN_BYTES),
    answers: { 201: invited },
    errors: ERRORS,
  },
  'PATCH /_skerry/people/:id': {
    summary: "Replaces a user's name, roles or places.",
    bodies: json(BODIES.change, MAX_ADMIN_BYTES),
    answers: { 200: object({ person: user }) },
    ...CONDITIONAL,
  },
  'DELETE /_skerry/people/:id': {
    summary: 'Removes a user, and retires their id.',
    answers: { 204: null },
    ...CONDITIONAL,
  },
  'POST /_skerry/people/:id/invite': {
    summary: `Makes a code with which the user sets a password, once and within ${INVITATION_HOURS} hours.`,
    bodies: json(BODIES.invite, MAX_ADMIN_BYTES),
    answers: { 200: invited },
    ...CONDITIONAL,
  },
  'POST /_skerry/people/:id/unlock': {
    summary: "Resets the count of a user's wrong passwords, at every node.",
    answers: { 200: object({ person: user }) },
    ...CONDITIONAL,
  },
  'POST /_skerry/invitation': {
    summary: 'Tells whose invitation a `code` is, without using it up.',
    bodies: json(BODIES.lookUp, MAX_PUBLIC_BYTES),
    answers: { 200: ownAccount },
    errors: [...ERRORS, 410],
  },
  'POST /_skerry/password': {
    summary:
      'Sets a `password`, given a `code`, or the `name` and `oldPassword` of a user of this node.',
    bodies: json(BODIES.password, MAX_PUBLIC_BYTES),
    answers: { 200: ownAccount },
    errors: [...ERRORS, 401, 410, 423, 429],
  },
}
