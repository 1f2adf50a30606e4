import { useState } from 'preact/hooks'
import { Failure } from '../parts.tsx'
import { type RequestError, requestErrorOf, type Session } from '../session.ts'

/** Number of fallback members shown after the owner. */
const NEXT = 2

export function Owner({ session }: { session: Session }) {
  const [key, setKey] = useState('')
  const [found, setFound] = useState<{ key: string; nodes: readonly string[] }>()
  const [error, setError] = useState<RequestError>()
  const find = async (): Promise<void> => {
    setError(undefined)
    setFound(undefined)
    try {
      const query = `key=${encodeURIComponent(key)}&n=${1 + NEXT}`
      setFound(await session.json(`_skerry/cluster/owner?${query}`))
    } catch (thrown) {
      setError(requestErrorOf(thrown))
    }
  }
  const [owner, ...next] = found?.nodes ?? []
  return (
    <section class="panel" aria-labelledby="owner-title">
      <h2 id="owner-title">Who owns a job key?</h2>
      <form
        class="find owner"
        onSubmit={(event) => {
          event.preventDefault()
          void find()
        }}
      >
        <input
          aria-label="Job key"
          placeholder="orders/42"
          required
          value={key}
          onInput={({ currentTarget }) => setKey(currentTarget.value)}
        />
        <button type="submit">Find</button>
      </form>
      <p role="status">
        {found && owner === undefined && 'Nobody: no member takes work now.'}
        {found && owner !== undefined && (
          <>
            <strong>{owner}</strong> works on <code>{found.key}</code>.
            {next.length > 0 && ` ${next.join(', then ')} would take over.`}
          </>
        )}
      </p>
      {error && <Failure error={error} />}
    </section>
  )
}
