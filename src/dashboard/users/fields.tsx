import { useState } from 'preact/hooks'
import { collectionOf, EVERYTHING } from '../../core/path.ts'
import type { User, UserList } from '../../features/users/admin-api.ts'
import { visible } from '../json.ts'

/** Precedes a team role's name in the name of its input for new teams. */
const NEW_TEAMS = 'teams of '

/** Reads the inputs of {@link UserFields}. */
export function fieldsIn(form: FormData): Pick<User, 'name' | 'roles' | 'at'> {
  const roles = [...new Set([...(form.getAll('roles') as string[]), ...addedTeamRoles(form)])]
  const at = form.getAll('at') as string[]
  if (roles.length === 0) throw new Error('Choose at least one role.')
  // Without a place, the user would sign in at this node.
  if (form.get('site') === 'shops' && at.length === 0) throw new Error('Choose at least one place.')
  return { name: (form.get('name') as string).trim(), roles, at }
}

function addedTeamRoles(form: FormData): string[] {
  return [...form].flatMap(([name, text]) => {
    if (!name.startsWith(NEW_TEAMS)) return []
    const teams = (text as string).split('\n').map((line) => line.trim())
    return teams.filter(Boolean).map((team) => `${name.slice(NEW_TEAMS.length)}:${team}`)
  })
}

export function UserFields({ user, list }: { user: User | undefined; list: UserList }) {
  const { name = '', roles = [], at = [] } = user ?? {}
  const [isAtShops, setAtShops] = useState(user ? at.length > 0 : list.shops.length > 0)
  const regions = list.places.filter((place) => place.includes('/')).map(collectionOf)
  const places = [...new Set([EVERYTHING, ...regions, ...list.places, ...at])].sort()
  return (
    <>
      <label>
        <strong>Name</strong>
        <input name="name" defaultValue={name} required maxLength={128} autocomplete="off" />
      </label>
      <fieldset>
        <legend>Roles</legend>
        <Checkboxes name="roles" values={list.roles} checked={roles} />
        {list.teamRoles.map((role) => (
          <Teams key={role} role={role} roles={roles} />
        ))}
        {list.roles.length + list.teamRoles.length === 0 && (
          <p class="user-warning">
            The token file defines no roles. Ask whoever runs this node to add them.
          </p>
        )}
      </fieldset>
      <fieldset>
        <legend>Signs in at</legend>
        <div class="user-choices">
          <label class="user-choice">
            <input
              type="radio"
              name="site"
              value="shops"
              checked={isAtShops}
              onChange={() => setAtShops(true)}
            />
            Other nodes
          </label>
          <label class="user-choice">
            <input
              type="radio"
              name="site"
              value="office"
              checked={!isAtShops}
              onChange={() => setAtShops(false)}
            />
            This node
          </label>
        </div>
        {isAtShops && (
          <div class="user-places">
            <Checkboxes name="at" values={places} checked={at} labelOf={placeLabel} />
          </div>
        )}
        {!isAtShops && at.length > 0 && (
          <p class="hint user-warning">
            This revokes their password, because other nodes have stored it. Invite them again
            afterwards.
          </p>
        )}
      </fieldset>
      {user?.credential === 'PIN' && (
        <p class="quiet hint">
          Their PIN allows one place, and no administrator’s role. For more, first revoke it with an
          invitation.
        </p>
      )}
    </>
  )
}

/** Shows the present teams as checkboxes, so that saving never changes how one is spelt. */
function Teams({ role, roles }: { role: string; roles: readonly string[] }) {
  const held = roles.filter((name) => name.startsWith(`${role}:`))
  const teamOf = (name: string) => visible(name.slice(role.length + 1))
  return (
    <fieldset class="user-teams">
      <legend>
        {role} <span class="quiet">in these teams</span>
      </legend>
      <Checkboxes name="roles" values={held} checked={held} labelOf={teamOf} />
      <textarea
        name={NEW_TEAMS + role}
        aria-label={`Add teams for ${role}`}
        placeholder="Add teams, one on each line"
        rows={2}
        autocapitalize="off"
        spellcheck={false}
      />
    </fieldset>
  )
}

function placeLabel(pattern: string): string {
  return pattern === EVERYTHING ? 'every place' : pattern.replace(/^(.*)\/\*$/, 'all in $1')
}

interface CheckboxesProps {
  readonly name: string
  readonly values: readonly string[]
  readonly checked: readonly string[]
  readonly labelOf?: (value: string) => string
}

function Checkboxes({ name, values, checked, labelOf = String }: CheckboxesProps) {
  return (
    <div class="user-choices">
      {values.map((value) => (
        <label key={value} class="user-choice">
          <input
            type="checkbox"
            name={name}
            value={value}
            defaultChecked={checked.includes(value)}
          />
          {labelOf(value)}
        </label>
      ))}
    </div>
  )
}
