import { APIError } from 'better-auth/api'
import type { OrganizationOptions } from 'better-auth/plugins/organization'
import { compareBy } from './database/adapter.ts'
import type { DeleteTrigger } from './database/constraints.ts'
import type { Draft } from './database/draft.ts'
import { CHARGED_TO, type Row, type RowChange, type Tables } from './database/tables.ts'
import { linkOf, passMemberships } from './guests.ts'
import { RECEIPTS } from './import/receipts.ts'
import { resume } from './suspensions.ts'
import { rolesOfMember } from './tokens.ts'

const MARKED_MODELS = ['user', 'organization']

/** Commits a permanent marker with each deleted user or team, and leaves no team of a deleted user without an owner. */
export function deleteTrigger({
  creatorRole: ownerRole = 'owner',
  disableOrganizationDeletion,
}: OrganizationOptions): DeleteTrigger {
  return (draft, model, row, constraints) => {
    if (model === 'member') return endInvitations(draft, row)
    const { id, isPending, email, emailVerified } = row
    if (!MARKED_MODELS.includes(model)) return
    const link = linkOf(row)
    // An unverified registration may have the id of a user who was lost in a restore, whose devices must not erase.
    if (!isPending) {
      const marker = { id, model, isDue: true, deletedMs: Date.now(), ...link }
      draft.put('deleted', id, { ...marker, [CHARGED_TO]: row[CHARGED_TO] })
    }
    if (model === 'organization') return
    resume(draft, id)
    if (draft.having(RECEIPTS, 'id', id).length > 0) draft.put(RECEIPTS, id, undefined)
    if (link) passMemberships(draft, constraints, { from: id, to: link.linkedTo, ownerRole })
    // Better Auth keeps even answered invitations, and with them the address.
    if (emailVerified)
      for (const invitation of draft.having('invitation', 'email', email))
        constraints.remove(draft, 'invitation', invitation)
    for (const { organizationId } of draft.having('member', 'userId', id)) {
      const others = draft
        .having('member', 'organizationId', organizationId)
        .filter(({ userId }) => userId !== id)
        .sort((a, b) => compareBy('createdAt', a, b))
      const owner = others.find((member) => rolesOfMember(member).includes(ownerRole))
      const heir = owner ?? (others[0] && { ...others[0], role: ownerRole })
      // An unchanged owner is staged too, so that their deletion at the same time is a conflict.
      if (heir) draft.put('member', heir.id, heir)
      else if (!disableOrganizationDeletion)
        for (const team of draft.having('organization', 'id', organizationId))
          constraints.remove(draft, 'organization', team)
    }
  }
}

/** Ends all that would let a former member back in: the team's link, and the open invitations to and from them. */
function endInvitations(draft: Draft, { organizationId, userId }: Row): void {
  draft.put('inviteLink', String(organizationId), undefined)
  const [user] = draft.having('user', 'id', userId)
  for (const { id, status, email, inviterId } of draft.having(
    'invitation',
    'organizationId',
    organizationId,
  )) {
    if (status === 'pending' && (email === user?.['email'] || inviterId === userId))
      draft.put('invitation', id, undefined)
  }
}

/** A hook of the app can choose an id. With that of a deleted user or team, the new one would get any data that is left. */
export function refuseDeletedIds(tables: Tables, changes: readonly RowChange[]): void {
  for (const { model, after } of changes) {
    if (
      after &&
      MARKED_MODELS.includes(model) &&
      tables.get('deleted', after.id)?.['model'] === model
    )
      throw new APIError('BAD_REQUEST', {
        code: 'ID_WAS_DELETED',
        message: `A deleted ${model} had this id`,
      })
  }
}
