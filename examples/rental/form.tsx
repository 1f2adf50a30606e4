import { type SubmitEvent, useState } from 'react'
import type { ClientError } from 'skerry/client'

interface Field {
  readonly name: string
  readonly label: string
  readonly type?: string
  readonly options?: readonly { id: string; name: string }[]
}

interface FormProps {
  readonly button: string
  readonly fields?: readonly Field[]
  readonly send: (value: (name: string) => string) => Promise<unknown>
}

/** Shows each problem of a refusal beside its field. A refusal that the device keeps has a notice instead. */
export function Form({ button, fields = [], send }: FormProps) {
  const [error, setError] = useState<ClientError>()
  const [isSending, setSending] = useState(false)
  function submit(event: SubmitEvent<HTMLFormElement>) {
    event.preventDefault()
    const form = event.currentTarget
    const data = new FormData(form)
    setError(undefined)
    setSending(true)
    send((name) => (data.get(name) as string | null) ?? '')
      .then(() => form.reset(), setError)
      .finally(() => setSending(false))
  }
  return (
    <form onSubmit={submit} aria-label={button}>
      {fields.map(({ name, label, type, options }) => (
        <label key={name}>
          {label}
          {options ? (
            <select name={name} disabled={isSending}>
              {options.map(({ id, name }) => (
                <option key={id} value={id}>
                  {name}
                </option>
              ))}
            </select>
          ) : (
            <input name={name} type={type} disabled={isSending} />
          )}
          <em>{error?.issues?.find(({ path }) => path[0] === name)?.message}</em>
        </label>
      ))}
      <button disabled={isSending}>{button}</button>
      {error && !error.issues?.length && !error.kept && <em role="alert">{error.message}</em>}
    </form>
  )
}
