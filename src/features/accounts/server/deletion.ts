import { compareBy } from './database/adapter.ts'
import type { DeleteTrigger } from './database/constraints.ts'
import { rolesOfMember } from './tokens.ts'

/** Commits a permanent marker with each deleted user or team, and leaves no team of a deleted user without an owner. */
export function deleteTrigger(ownerRole = 'owner'): DeleteTrigger {
  return (draft, model, { id, isPending }, remove) => {
    // An unverified registration may have the id of a user who was lost in a restore, whose devices must not erase.
    if ((model !== 'user' && model !== 'organization') || isPending) return
    draft.put('deleted', id, { id, model, isDue: true, deletedMs: Date.now() })
    if (model === 'organization') return draft.put('inviteLink', id, undefined)
    for (const { organizationId } of draft.having('member', 'userId', id)) {
      const others = draft
        .having('member', 'organizationId', organizationId)
        .filter(({ userId }) => userId !== id)
        .sort((a, b) => compareBy('createdAt', a, b))
      const owner = others.find((member) => rolesOfMember(member).includes(ownerRole))
      const heir = owner ?? (others[0] && { ...others[0], role: ownerRole })
      // An unchanged owner is staged too, so that their deletion at the same time is a conflict.
      if (heir) draft.put('member', heir.id, heir)
      else
        for (const team of draft.having('organization', 'id', organizationId))
          remove('organization', team)
    }
  }
}
