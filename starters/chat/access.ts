// Who may do what, and what the node accepts. Anybody can sign up, so the node trusts no page.
import { defineRoles, type ModelOptions } from 'skerry'
import { model } from './page/messages.ts'

export const roles = defineRoles(model, {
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
})

let lastArrival = 0

export const filters: ModelOptions<typeof model>['filters'] = {
  'groups/{group}/messages/*': {
    // Numbers the messages as they reach the node. One that was typed offline hours ago is then still the newest.
    write(_path, message, { before, recovery }) {
      if (before) return { ...message, arrived: before.data.arrived }
      const next = Math.max(lastArrival + 1, Date.now())
      // After a restore, a message that returns from a device keeps its place.
      if (recovery && message.arrived > 0 && message.arrived < next) return message
      return { ...message, arrived: (lastArrival = next) }
    },
  },
  'groups/{group}/typing/*': { presenceOnly: true },
  'users/{user}/read': {
    // Keeps a device that was offline, and so has read less than the user's others, from moving a read mark back.
    write(_path, given, { before, recovery }) {
      if (!before || recovery) return given
      const marks = { ...given }
      for (const [group, mark] of Object.entries(before.data))
        marks[group] = Math.max(mark, marks[group] ?? 0)
      return marks
    },
  },
}
