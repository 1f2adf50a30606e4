import { useState } from 'preact/hooks'
import {
  bodyOf,
  type RequestError,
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

/** Tracks a request that a button starts. */
export function useAction() {
  const [isBusy, setBusy] = useState(false)
  const [error, setError] = useState<RequestError>()
  const run = (action: () => Promise<void>): void => {
    if (isBusy) return
    setBusy(true)
    setError(undefined)
    void action()
      .catch((thrown: unknown) => setError(requestErrorOf(thrown)))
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
