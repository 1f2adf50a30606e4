import { useRef, useState } from 'preact/hooks'
import {
  bodyOf,
  isTransient,
  RequestError,
  requestErrorOf,
  type RequestOptions,
  type Session,
} from '../session.ts'

/** Sends JSON, by default with POST, and parses the answer. */
export async function send<T>(
  session: Session,
  path: string,
  json: object,
  init?: RequestOptions,
): Promise<T> {
  const response = await session.request(path, {
    method: 'POST',
    body: JSON.stringify(json),
    ...init,
  })
  return (await bodyOf(response, () => response.json())) as T
}

const EDITED_EARLIER =
  'Your earlier try may have been stored after all. Cancel, and open this user again to check.'

/** Tracks a request that a button starts. */
export function useAction() {
  const [isBusy, setBusy] = useState(false)
  const [error, setError] = useState<RequestError>()
  const hasLostAnswer = useRef(false)
  const fail = (thrown: unknown): void => {
    const error = requestErrorOf(thrown)
    hasLostAnswer.current ||= isTransient(error)
    // The change that is in the way may then be the user's own.
    const mayBeOwn = hasLostAnswer.current && error.status === 412
    setError(mayBeOwn ? new RequestError(error.code, 0, EDITED_EARLIER) : error)
  }
  const run = (action: () => Promise<void>): void => {
    if (isBusy) return
    setBusy(true)
    setError(undefined)
    void action()
      .catch(fail)
      .finally(() => setBusy(false))
  }
  return { isBusy, error, run }
}

/** Shows an error as a sentence. Its code would mean nothing to the readers of these pages. */
export function Problem({ error }: { error: RequestError | undefined }) {
  if (error === undefined) return null
  const { status, message } = error
  return (
    <p class="failure" role="alert" ref={reveal}>
      {status === 412
        ? 'Nothing was changed: somebody else has just edited this user. Cancel, and open them again.'
        : message.charAt(0).toUpperCase() + message.slice(1).replace(/\.?$/, '.')}
    </p>
  )
}

/** On a phone, the end of a dialog is out of sight. */
function reveal(element: HTMLElement | null): void {
  if (element?.closest('dialog')) element.scrollIntoView({ block: 'nearest' })
}
