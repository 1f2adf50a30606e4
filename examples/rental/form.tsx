import { type SubmitEvent, useState } from 'react'
import type { ClientError } from 'skerry/client'

interface Field<Name> {
  readonly name: Name
  readonly label: string
  readonly type?: string
  readonly options?: readonly { id: string; title: string }[]
}

const findProblem = (error: ClientError | undefined, field: string) =>
  error?.issues?.find(({ path }) => path[0] === field)?.message

interface FormProps<Name extends string> {
  readonly button: string
  readonly fields?: readonly Field<Name>[]
  /** The values to begin with. */
  readonly initial?: Readonly<Record<Name, string | number>>
  /** Asked first. Without it, a double tap would also hit the next row, which moves under the finger. */
  readonly question?: string
  readonly send: (values: Record<Name, string>) => Promise<unknown>
}

/** Shows each problem that zod or the node has found beside its field, until the user changes the form. */
export function Form<Name extends string>(props: FormProps<Name>) {
  const { button, fields = [], initial, question, send } = props
  const [error, setError] = useState<ClientError>()
  const [isSending, setSending] = useState(false)
  function report(error: ClientError) {
    const isOfField = fields.some(({ name }) => findProblem(error, name))
    if (isOfField) setError(error)
    // A message in the page would outlast its cause. A refusal that the device holds has a notice.
    else if (!error.held) alert(error.message)
  }
  function submit(event: SubmitEvent<HTMLFormElement>) {
    event.preventDefault()
    if (question && !confirm(question)) return
    const form = event.currentTarget
    setError(undefined)
    setSending(true)
    send(Object.fromEntries(new FormData(form)) as Record<Name, string>)
      .then(() => form.reset(), report)
      .finally(() => setSending(false))
  }
  return (
    <form onSubmit={submit} onChange={() => setError(undefined)} aria-label={button}>
      {fields.map(({ name, label, type, options }) => (
        <label key={name}>
          {label}
          {options ? (
            <select name={name} disabled={isSending}>
              <option />
              {/* By this key, a choice is undone if its text changes, as with a new price. */}
              {options.map(({ id, title }) => (
                <option key={`${id} ${title}`} value={id}>
                  {title}
                </option>
              ))}
            </select>
          ) : (
            <input name={name} type={type} defaultValue={initial?.[name]} disabled={isSending} />
          )}
          <em>{findProblem(error, name)}</em>
        </label>
      ))}
      <button disabled={isSending}>{button}</button>
    </form>
  )
}

interface EditProps<Name extends string, Data> {
  readonly fields: readonly Field<Name>[]
  readonly data: Data
  readonly send: (values: Record<Name, string>, before: Data) => Promise<unknown>
}

/** A button that opens a form. `before` is the data at that moment. */
export function Edit<Name extends string, Data extends Record<Name, string | number>>({
  fields,
  data,
  send,
}: EditProps<Name, Data>) {
  const [before, setBefore] = useState<Data>()
  const close = () => setBefore(undefined)
  if (!before) return <button onClick={() => setBefore(data)}>Edit</button>
  return (
    <>
      <Form
        button="Save"
        fields={fields}
        initial={before}
        send={(values) => send(values, before).then(close)}
      />
      <button onClick={close}>Close</button>
    </>
  )
}
