import { type SubmitEvent, useState } from 'react'
import type { ClientError } from 'skerry/client'

interface Field<Name> {
  readonly name: Name
  readonly label: string
  readonly type?: string
  readonly options?: readonly { id: string; name: string }[]
}

interface FormProps<Name extends string> {
  readonly button: string
  readonly fields?: readonly Field<Name>[]
  readonly send: (values: Record<Name, string>) => Promise<unknown>
}

/** Shows each problem of a refusal beside its field. A refusal that the device holds has a notice instead. */
export function Form<Name extends string>({ button, fields = [], send }: FormProps<Name>) {
  const [error, setError] = useState<ClientError>()
  const [isSending, setSending] = useState(false)
  function submit(event: SubmitEvent<HTMLFormElement>) {
    event.preventDefault()
    const form = event.currentTarget
    setError(undefined)
    setSending(true)
    send(Object.fromEntries(new FormData(form)) as Record<Name, string>)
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
              <option />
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
      {error && !error.issues?.length && !error.held && <em role="alert">{error.message}</em>}
    </form>
  )
}
