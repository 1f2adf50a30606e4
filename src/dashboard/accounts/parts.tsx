import type { Account } from '../../features/accounts/operator-api.ts'
import { cut } from '../json.ts'
import { Pill } from '../parts.tsx'

const MAX_CHARACTERS = 60

/** Shows a text that a user may have chosen, so that it can't push aside, cover or reorder what is around it. */
export function Chosen({ text, most = MAX_CHARACTERS }: { text: string; most?: number }) {
  return <bdi class="chosen">{cut(text, most) || <i class="quiet">no name</i>}</bdi>
}

export function State({ suspension, ban, isGuest, emailVerified }: Account) {
  return (
    <span class="keys">
      {suspension && <Pill tone="bad">suspended</Pill>}
      {ban && <Pill tone="bad">banned</Pill>}
      {!suspension && !ban && (
        <span class="quiet">{isGuest ? 'guest' : emailVerified ? 'verified' : 'not verified'}</span>
      )}
    </span>
  )
}
