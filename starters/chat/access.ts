// Who may do what, and what the node accepts. Anybody can sign up, so the node trusts no page.
import type { Filters, WriteFilterContext } from 'skerry'
import { MAX_NAME, MAX_TEXT, type Message } from './page/messages.ts'

export const roles = {
  user: [{ verbs: ['read', 'write'], paths: ['users/{sub}/read'] }],
  // `{team}` is the id of a group, and `{sub}` that of the user.
  member: [
    { verbs: ['read'], paths: ['groups/{team}/**'] },
    // A row-level permission: members write and delete only messages that name them as the author.
    { verbs: ['write', 'delete'], paths: ['groups/{team}/messages/*'], where: { by: '{sub}' } },
    { verbs: ['write'], paths: ['groups/{team}/names/{sub}', 'groups/{team}/typing/{sub}'] },
  ],
  owner: [
    { verbs: ['write'], paths: ['groups/{team}/info'] },
    { verbs: ['delete'], paths: ['groups/{team}/messages/*'] },
  ],
}

const text = (maxLength: number) => ({ type: 'string', pattern: '\\S', maxLength })

function only(properties: object) {
  const required = Object.keys(properties)
  return { type: 'object', properties, required, additionalProperties: false }
}

let lastArrival = 0

/** Numbers the messages as they reach the node. One that was typed offline hours ago is then still the newest. */
function addArrival(_path: string, data: unknown, { before, recovery }: WriteFilterContext) {
  const message = data as Message
  if (before) return { ...message, arrived: (before.data as Message).arrived }
  const next = Math.max(lastArrival + 1, Date.now())
  // After a restore, a message that returns from a device keeps its place.
  if (recovery && message.arrived > 0 && message.arrived < next) return message
  return { ...message, arrived: (lastArrival = next) }
}

type Marks = Record<string, number>

/** Keeps a device that was offline, and so has read less than the user's others, from moving a read mark back. */
function keepHighest(_path: string, data: unknown, { before, recovery }: WriteFilterContext) {
  if (!before || recovery) return data
  const marks = { ...(data as Marks) }
  for (const [group, mark] of Object.entries(before.data as Marks))
    marks[group] = Math.max(mark, marks[group] ?? 0)
  return marks
}

export const filters: Filters = {
  'groups/*/messages/*': {
    write: addArrival,
    schema: only({ by: { type: 'string' }, text: text(MAX_TEXT), arrived: { type: 'integer' } }),
  },
  'groups/*/info': { schema: only({ name: text(MAX_NAME) }) },
  'groups/*/names/*': { schema: only({ name: text(MAX_NAME) }) },
  'groups/*/typing/*': { presenceOnly: true },
  'users/*/read': {
    write: keepHighest,
    schema: {
      type: 'object',
      maxProperties: 1000,
      propertyNames: { maxLength: 64 },
      additionalProperties: { type: 'integer' },
    },
  },
}
