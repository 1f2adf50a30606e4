import { sizeWords } from '../../core/fleet/format.ts'
import type { Account, AccountPage } from '../../features/accounts/operator-api.ts'
import { counted } from '../../features/status/format.ts'
import { Meter, Pill } from '../parts.tsx'
import { hashOf } from '../route.ts'
import { Chosen } from './parts.tsx'

const bytesOf = ({ use }: Account) => use!.bytes + use!.fileBytes

/** Ranks the accounts by what they have written. Each links to its row in the list. */
export function Heaviest({ accounts, countsUse }: AccountPage) {
  if (!countsUse)
    return (
      <p class="quiet">
        The node counts writes only with the option <code>quota</code>.
      </p>
    )
  if (accounts.length === 0) return <p class="quiet">No account has written at this server.</p>
  return (
    <ol class="writers">
      {accounts.map((account) => {
        const { id, name, suspension, use } = account
        return (
          <li key={id}>
            <a href={hashOf({ tab: 'accounts', filter: id })}>
              <Chosen text={name} />
            </a>
            <strong>{sizeWords(bytesOf(account))}</strong>
            <Meter share={bytesOf(account) / bytesOf(accounts[0]!)} isHigh={!!use!.limited} />
            <div class="quiet hint">
              {counted(use!.writes, 'write')}
              {use!.fileBytes > 0 && `, ${sizeWords(use!.fileBytes)} of files`}{' '}
              {use!.limited && <Pill tone="warn">delayed</Pill>}{' '}
              {suspension && <Pill tone="bad">suspended</Pill>}
            </div>
          </li>
        )
      })}
    </ol>
  )
}
