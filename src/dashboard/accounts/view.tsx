import { useState } from 'preact/hooks'
import {
  type Account,
  type AccountPage,
  type AccountQuery,
  type ListedAccount,
  MAX_REASON_LENGTH,
  MAX_SEARCH_LENGTH,
} from '../../features/accounts/operator-api.ts'
import { counted } from '../../features/status/format.ts'
import { Pager, Search } from '../data/controls.tsx'
import { PAGE_ROWS } from '../data/listing.ts'
import { Failure, Panel, Table } from '../parts.tsx'
import { useLoaded } from '../poll.ts'
import { hashOf, type Route } from '../route.ts'
import type { ViewProps } from '../status.ts'
import { dayAndTime, shortMoment } from '../time.ts'
import { send } from '../users/action.tsx'
import { Heaviest } from './heaviest.tsx'
import { Chosen, State } from './parts.tsx'
import { SuspensionDialog } from './suspension.tsx'

const HEADS = ['Name', 'Address', 'Created', 'State', 'Actions']
const HEAVIEST = 10

/** The polls of the status between two reloads. Each makes the node go through all accounts. */
const RELOAD_POLLS = 5

export function Accounts({ session, place, tick }: ViewProps & { place: Route }) {
  const [chosen, setChosen] = useState<Account>()
  const [changes, setChanges] = useState(0)
  const { filter, page } = place
  const suspended = place.show === 'suspended'
  const useList = (query: AccountQuery) =>
    useLoaded(
      () => send<AccountPage>(session, '_skerry/accounts/list', query),
      [JSON.stringify(query), Math.floor(tick / RELOAD_POLLS), changes],
    )
  const search = filter.slice(0, MAX_SEARCH_LENGTH)
  const { value, error } = useList({ search, suspended, page, limit: PAGE_ROWS })
  const writers = useList({ heaviest: true, limit: HEAVIEST }).value
  return (
    <div class="accounts">
      <Panel title="Heaviest writers of the day">{writers && <Heaviest {...writers} />}</Panel>
      <section class="panel finder" aria-label="List of accounts">
        <Search place={place} label="Search accounts" hint="A name, address or id" />
        {error && <Failure error={error} />}
        <p class="quiet summary" aria-live="polite">
          {value ? counted(value.total, suspended ? 'suspended account' : 'account') : '…'}
          {' · '}
          <a href={hashOf({ tab: 'accounts', filter, show: suspended ? '' : 'suspended' })}>
            {suspended ? 'Show all' : 'Only suspended'}
          </a>
        </p>
        {value && value.accounts.length > 0 && (
          <Table label="Accounts" heads={HEADS}>
            {value.accounts.map((account) => (
              <Row key={account.id} account={account} onOpen={() => setChosen(account)} />
            ))}
          </Table>
        )}
        <Pager total={value?.total ?? 0} place={place} />
      </section>
      {chosen && (
        <SuspensionDialog
          session={session}
          account={chosen}
          onChanged={() => setChanges(changes + 1)}
          onClose={() => setChosen(undefined)}
        />
      )}
    </div>
  )
}

function Row({ account, onOpen }: { account: ListedAccount; onOpen: () => void }) {
  const { id, name, email, createdMs, suspension, ban } = account
  const reason = suspension?.reason ?? ban?.reason
  return (
    <tr>
      <th scope="row">
        <Chosen text={name} />
        <div class="quiet hint">{id}</div>
      </th>
      <td>
        <Chosen text={email} />
      </td>
      <td title={dayAndTime(createdMs)}>{shortMoment(createdMs)}</td>
      <td>
        <State {...account} />
        {reason && (
          <div class="quiet hint reason">
            <Chosen text={reason} most={MAX_REASON_LENGTH} />
          </div>
        )}
      </td>
      <td>
        <button type="button" onClick={onOpen}>
          {suspension ? 'Resume…' : 'Suspend…'}
        </button>
      </td>
    </tr>
  )
}
