import type { SlotAssigner } from '../ring/assigner.ts'
import { workforceOf } from '../member.ts'
import type { Member, StoredMember } from '../member.ts'
import type { Change, Snapshot } from '../registry/registry.ts'
import { Rendezvous } from '../ring/rendezvous.ts'
import { formatSlots, movesBetween, NOBODY, parseSlots, vacatedSlots } from '../ring/table.ts'
import type { Share, SlotMove } from '../ring/table.ts'

export interface View {
  readonly run: string
  readonly version: number
  readonly members: ReadonlyMap<string, Member>
  readonly owners: readonly string[]
  /** The field `formerSlots` of the stored members, by id. It is kept out of `members`, which applications see. */
  readonly formerSlots?: ReadonlyMap<string, string>
}

export function viewOf({ run, version, members, owners }: Snapshot): View {
  const empty = { run, version, members: new Map<string, Member>(), owners }
  return advance(empty, { version, members, left: [], moves: [] })
}

export function advance(view: View, { version, members, left, moves }: Change): View {
  const next = {
    ...view,
    version,
    members: new Map(view.members),
    formerSlots: new Map(view.formerSlots),
  }
  for (const id of left) {
    next.members.delete(id)
    next.formerSlots.delete(id)
  }
  for (const { formerSlots, ...member } of members as readonly StoredMember[]) {
    next.members.set(member.id, member)
    if (formerSlots) next.formerSlots.set(member.id, formerSlots)
    else next.formerSlots.delete(member.id)
  }
  if (moves.length === 0) return next
  const owners = [...view.owners]
  for (const { to, slots } of moves) for (const slot of slots) owners[slot] = to
  return { ...next, owners }
}

/**
 * A requested membership change: members to add or replace, and ids to remove. An empty change only
 * rebalances the slots.
 */
export interface Draft {
  readonly members?: readonly Member[]
  readonly left?: readonly string[]
}

/** A membership change and the resulting slot moves, to be committed atomically. */
export interface Plan {
  readonly members: readonly StoredMember[]
  readonly left: readonly string[]
  readonly owners: readonly string[]
  readonly moves: readonly SlotMove[]
}

export async function planFor(
  view: View,
  { members = [], left = [] }: Draft,
  assigner: SlotAssigner,
): Promise<Plan> {
  const after = advance(view, { version: view.version, members, left, moves: [] }).members
  const workforce = workforceOf(after.values())
  const stays = sameShares(workforceOf(view.members.values()), workforce) && !hasOrphans(view)
  if (stays && members.length + left.length > 0) {
    return {
      members: withFormerSlots(members, view, view.owners),
      left,
      owners: view.owners,
      moves: [],
    }
  }
  // Slots keep their owners if no member can take over.
  const owners =
    workforce.length > 0
      ? await assigner(view.owners, workforce, formerSlotsOf(workforce, view))
      : view.owners.map((id) => (after.has(id) ? id : NOBODY))
  const moves = movesBetween(view.owners, owners)
  return { members: withFormerSlots(members, view, owners), left, owners, moves }
}

/** Adds their last slots to the records of the members that own none in the new table, `owners`. */
function withFormerSlots(
  members: readonly Member[],
  view: View,
  owners: readonly string[],
): StoredMember[] {
  const vacated = owners === view.owners ? undefined : vacatedSlots(view.owners, owners)
  return members.map((member) => {
    const slots = vacated?.get(member.id)
    const formerSlots = slots ? formatSlots(slots) : view.formerSlots?.get(member.id)
    return formerSlots && !owners.includes(member.id) ? { ...member, formerSlots } : member
  })
}

function formerSlotsOf(shares: readonly Share[], { formerSlots, owners }: View) {
  const former = new Map<string, number[]>()
  for (const { id } of shares) {
    const text = formerSlots?.get(id)
    try {
      if (text) former.set(id, parseSlots(text, owners.length))
    } catch {
      // A damaged list must not block the member's return. It gets other slots instead.
    }
  }
  return former
}

/**
 * True if a hash slot has no usable owner although a member could take it. This happens if the stored assignment was
 * damaged.
 */
export function hasOrphans({ members, owners }: View): boolean {
  const takers = new Set(workforceOf(members.values()).map(({ id }) => id))
  return takers.size > 0 && owners.some((id) => !takers.has(id))
}

function sameShares(before: readonly Share[], after: readonly Share[]): boolean {
  if (before.length !== after.length) return false
  const weights = new Map(before.map(({ id, weight }) => [id, weight]))
  return after.every(({ id, weight }) => weights.get(id) === weight)
}

/** Builds the rendezvous hash that ranks the fallback members for each key. */
export function rendezvousOf({ members }: View): Rendezvous {
  const candidates = workforceOf(members.values()).map(({ id, weight, zone, region }) => {
    // Zones of the same name in different regions are different zones.
    const place = zone === '' && region === '' ? '' : JSON.stringify([region, zone])
    return { id, weight, zone: place, available: true }
  })
  return new Rendezvous(candidates)
}
