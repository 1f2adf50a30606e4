import { counted } from '../features/status/format.ts'
import { Pager, PathText } from './data/controls.tsx'
import { type ListProps, useListing } from './data/listing.ts'
import { visible } from './json.ts'
import { Failure, Keys, Panel, Pill, Table } from './parts.tsx'

interface Permission {
  readonly verbs: readonly string[]
  readonly paths?: readonly string[]
  readonly where?: object
  readonly fields?: readonly string[]
  readonly hide?: readonly string[]
}

interface Role {
  readonly name: string
  readonly permissions: readonly Permission[]
  readonly users: number
  readonly tokens: number
  readonly claimRules: number
  readonly everyAccount?: boolean
  /** The roles in a team of accounts that give this one. */
  readonly memberRoles?: readonly string[]
  readonly fromLeader?: true
}

/** The answer of `GET /?api=roles`. */
interface RolesPage {
  readonly roles: readonly Role[]
  readonly total: number
  readonly anonymous?: readonly Permission[]
}

export function Roles(props: ListProps) {
  const { value, error } = useListing<RolesPage>('roles', props)
  const { roles = [], total = 0, anonymous } = value ?? {}
  return (
    <Panel title="Roles">
      {error && <Failure error={error} />}
      {(total > 0 || anonymous) && (
        <Table label="Roles" heads={['Role', 'Permits', 'Held by']}>
          {roles.map((role, at) => (
            <tr key={at}>
              <th scope="row">
                <strong>{visible(role.name)}</strong>{' '}
                {role.fromLeader && <Pill>from the leader</Pill>}
              </th>
              <Permissions permissions={role.permissions} />
              <td>{holdersOf(role)}</td>
            </tr>
          ))}
          {anonymous && (
            <tr>
              <th scope="row">
                <i>anonymous</i>
              </th>
              <Permissions permissions={anonymous} />
              <td>everybody, also without a token</td>
            </tr>
          )}
        </Table>
      )}
      <Pager total={total} place={props.place} />
      {value?.total === 0 && <p class="quiet">No roles. A token file defines them.</p>}
      {total > 0 && (
        <p class="quiet hint">
          Edit roles in the token file. <code>{'{sub}'}</code> is the holder’s user id, and{' '}
          <code>{'{team}'}</code> is <code>red</code> for a holder of <code>ROLE:red</code>.
        </p>
      )}
    </Panel>
  )
}

function holdersOf({ users, tokens, claimRules, everyAccount, memberRoles = [] }: Role): string {
  const counts = Object.entries({ user: users, token: tokens, 'claim rule': claimRules })
  const holders = [
    ...(everyAccount ? ['every account'] : []),
    ...memberRoles.map((role) => `each ${visible(role)} of a team`),
    ...counts.flatMap(([noun, count]) => (count > 0 ? counted(count, noun) : [])),
  ]
  return holders.join(', ') || 'nobody'
}

function Permissions({ permissions }: { permissions: readonly Permission[] }) {
  return (
    <td>
      {permissions.length === 0 && 'nothing'}
      {permissions.map(({ verbs, paths, where, fields, hide }, at) => (
        <div class="permission" key={at}>
          <span>{verbs.join(', ') || 'nothing'}</span> <span class="quiet">on</span>{' '}
          {paths ? (
            <span class="keys">
              {paths.length === 0 && 'nothing'}
              {paths.map((path) => (
                <PathText key={path} path={path} />
              ))}
            </span>
          ) : (
            'everything'
          )}
          {where && (
            <>
              {' '}
              <span class="quiet">where</span> <Keys keys={[visible(JSON.stringify(where))]} />
            </>
          )}
          {hide && (
            <>
              {' '}
              <span class="quiet">hiding</span> <Keys keys={hide.map(visible)} />
            </>
          )}
          {fields && (
            <>
              {' '}
              <span class="quiet">writing only</span> <Keys keys={fields.map(visible)} />
            </>
          )}
        </div>
      ))}
    </td>
  )
}
