import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { joinFields } from '../../core/json.ts'
import { isChecksumField } from '../../core/migration.ts'
import type { Count } from '../../features/dashboard/count.ts'
import { elementsOf, fieldsOf, visible, visiblePath } from '../json.ts'
import { focus } from '../parts.tsx'
import type { Session } from '../session.ts'
import { CountMarks } from './counts.tsx'
import {
  ChoiceInput,
  FileInput,
  FlagInput,
  type InputProps,
  TypedInput,
  useValidity,
} from './inputs.tsx'
import { fieldAt } from './merge.ts'
import { type Kind, kindOf, namesIn, resolved, type Schema } from './schema.ts'
import type { UnfinishedInputs } from './unfinished.ts'

/** Objects and lists that lie deeper than this are edited as JSON, since a phone has no room for more. */
const MAX_DEPTH = 3

/** The kinds of value that the user can add, each with its title and initial JSON. */
const NEW = {
  text: ['Text', '""'],
  number: ['Number', '0'],
  flag: ['Yes or no', 'false'],
  file: ['File', 'null'],
  object: ['Object', '{}'],
  list: ['List', '[]'],
} as const
type NewKind = keyof typeof NEW

/** The details of an existing entry that the form needs for its counters. */
export interface StoredEntry {
  /** The data as it is now, without white space. */
  readonly data: string
  /** Hears of each number that is typed, even if it is the one that was shown. */
  readonly typed: (names: readonly string[]) => void
}

interface FieldsProps extends Omit<InputProps, 'id'> {
  /** The state shared by all fields of one form. `root` is the schema of the whole entry. */
  readonly shared: {
    readonly session: Session
    readonly root: Schema | undefined
    readonly counts: readonly Count[]
    readonly stored?: StoredEntry | undefined
    readonly unfinished: UnfinishedInputs
  }
  /** The way to the value within the entry. */
  readonly names: readonly string[]
  readonly schema: Schema
}

/** An input for each field of an object or item of a list. Unedited values keep their exact text. */
export function Fields({ isList = false, ...props }: FieldsProps & { isList?: boolean }) {
  const { shared, names, schema, value, changed } = props
  const parts = partsOf(value, isList)
  const shown = isList ? [...parts.keys()] : [...new Set([...namesIn(schema), ...parts.keys()])]
  const [added, setAdded] = useState<{ name: string; kind: NewKind }>()
  // An input keeps its typed text, so it is remounted after a removal has emptied it or moved its item.
  const [removed, setRemoved] = useState<readonly string[]>([])
  const set = (name: string, part: string | undefined): void => {
    if (part === undefined) parts.delete(name)
    else parts.set(name, part)
    changed(isList ? `[${[...parts.values()].join()}]` : joinFields(parts))
  }
  const schemaOf = (name: string): Schema =>
    resolved(isList ? schema.items : schema.properties?.[name], shared.root)
  const next = String(parts.size + 1)
  return (
    <div class="fields">
      {shown
        .filter((name) => !isChecksumField(name, parts.get(name)))
        .map((name) => (
          <Field
            key={`${removed.filter((one) => isList || one === name).length} ${name}`}
            shared={shared}
            names={[...names, name]}
            schema={schemaOf(name)}
            value={parts.get(name)}
            changed={(part) => set(name, part)}
            isRequired={schema.required?.includes(name) === true}
            addedAs={added?.name === name ? added.kind : undefined}
            remove={() => {
              setRemoved([...removed, name])
              setAdded(undefined)
              shared.unfinished.remove(names, name, isList)
              set(name, undefined)
            }}
          />
        ))}
      <Adder
        taken={isList ? undefined : shown}
        name={shared.unfinished.at(names)?.typed ?? ''}
        setName={(name) => shared.unfinished.set(names, 'name', name || undefined)}
        likely={isList ? kindOf([...parts.values()].at(-1), schemaOf(next)) : 'text'}
        add={(typed, kind) => {
          const name = isList ? next : typed
          setAdded({ name, kind })
          set(name, NEW[kind][1])
        }}
      />
    </div>
  )
}

/** Splits an object into its fields, or a list into items that are numbered from 1. */
function partsOf(value: string | undefined, isList: boolean): Map<string, string> {
  if (value === undefined || value === 'null') return new Map()
  if (!isList) return fieldsOf(value)
  return new Map(elementsOf(value).map((item, at) => [String(at + 1), item]))
}

interface FieldProps extends FieldsProps {
  readonly isRequired: boolean
  /** The kind that was chosen, if the field has just been added. */
  readonly addedAs: NewKind | undefined
  readonly remove: () => void
}

function Field({ isRequired, addedAs, remove, ...props }: FieldProps) {
  const { shared, names, schema, value } = props
  const id = useId()
  const box = useRef<HTMLDivElement>(null)
  // The control stays the same while its value is typed.
  const [kind] = useState<Kind>(() => {
    const typedAs = shared.unfinished.at(names)?.kind
    if (typedAs !== undefined && typedAs !== 'name') return typedAs
    const found = addedAs === 'file' ? addedAs : kindOf(value, schema)
    return names.length > MAX_DEPTH && isGroup(found) ? 'json' : found
  })
  useLayoutEffect(() => {
    if (addedAs) box.current!.querySelector<HTMLElement>('input, textarea, select, .add')?.focus()
  }, [])
  const count = shared.counts.find((one) => JSON.stringify(one.names) === JSON.stringify(names))
  const now = count && fieldAt(shared.stored?.data, names)
  const changed = (part: string | undefined): void => {
    props.changed(part)
    if (kind === 'number') shared.stored?.typed(names)
  }
  const title = schema.title ?? (visiblePath(names.at(-1)!) || '""')
  return (
    <div class="field" ref={box} {...(isGroup(kind) && { role: 'group', 'aria-label': title })}>
      <div class="naming">
        {isGroup(kind) ? <b>{title}</b> : <label for={id}>{title}</label>}
        {isRequired && <span class="quiet hint">required</span>}
        {count && <CountMarks count={count} />}
        {value !== undefined && !isRequired && (
          <button
            type="button"
            class="plain quiet hint remove"
            aria-label={`Remove ${visible(names.join('.'))}`}
            onClick={remove}
          >
            Remove
          </button>
        )}
      </div>
      <Control {...{ id, kind, ...props, changed }} />
      {schema.description && <p class="quiet hint">{schema.description}</p>}
      {count && (
        <p class="quiet hint">
          A counter{now !== undefined && `, now ${now}`}. Typing a number here is a stocktake.
        </p>
      )}
    </div>
  )
}

function isGroup(kind: Kind): boolean {
  return kind === 'object' || kind === 'list'
}

function Control({ id, kind, ...props }: FieldsProps & { id: string; kind: Kind }) {
  const { names, shared } = props
  const input = { id, value: props.value, changed: props.changed }
  switch (kind) {
    case 'object':
    case 'list':
      return <Fields {...props} isList={kind === 'list'} />
    case 'flag':
      return <FlagInput {...input} />
    case 'choice':
      return <ChoiceInput {...input} among={props.schema.enum!} />
    case 'file':
      return <FileInput {...input} session={shared.session} />
    case 'text':
    case 'number':
    case 'json':
      return (
        <TypedInput
          {...input}
          kind={kind}
          invalid={shared.unfinished.at(names)?.typed}
          setInvalid={(typed) => shared.unfinished.set(names, kind, typed)}
        />
      )
  }
}

interface AdderProps {
  /** The names that the object has already; undefined in a list, whose items have none. */
  readonly taken: readonly string[] | undefined
  /** The name that is typed so far. */
  readonly name: string
  readonly setName: (name: string) => void
  readonly likely: Kind
  readonly add: (name: string, kind: NewKind) => void
}

/** Asks for the name and the kind of a new field or item. */
function Adder({ taken, name, setName, likely, add }: AdderProps) {
  const suggested = likely in NEW ? (likely as NewKind) : 'text'
  const [kind, setKind] = useState(name === '' ? undefined : suggested)
  const input = useRef<HTMLInputElement>(null)
  // Below the name, the browser's message would cover the buttons that it speaks of.
  const kinds = useValidity<HTMLSelectElement>(name === '' ? '' : 'Press Add or Cancel first.')
  useLayoutEffect(() => void (name === '' && input.current?.focus()), [kind === undefined])
  if (kind === undefined) {
    return (
      <button type="button" class="plain link add" onClick={() => setKind(suggested)}>
        {taken ? 'Add a field…' : 'Add an item…'}
      </button>
    )
  }
  const isTaken = taken?.includes(name) === true
  const isReady = taken === undefined || (name !== '' && !isTaken)
  const close = (): void => {
    setKind(undefined)
    setName('')
  }
  const finish = (): void => {
    if (!isReady) return
    close()
    add(name, kind)
  }
  return (
    <div
      class="adder"
      onKeyDown={(event) => {
        // These keys would otherwise save or close the whole form.
        const isEnter = event.key === 'Enter' && !(event.target instanceof HTMLButtonElement)
        if (!isEnter && event.key !== 'Escape') return
        event.preventDefault()
        event.stopPropagation()
        if (isEnter) finish()
        else close()
      }}
    >
      {taken && (
        <input
          ref={input}
          aria-label="Name of the new field"
          placeholder="Name"
          autocapitalize="off"
          value={name}
          onInput={({ currentTarget }) => setName(currentTarget.value)}
        />
      )}
      <select
        ref={taken ? kinds : focus}
        aria-label="Kind"
        value={kind}
        onChange={({ currentTarget }) => setKind(currentTarget.value as NewKind)}
      >
        {Object.entries(NEW).map(([value, [title]]) => (
          <option key={value} value={value}>
            {title}
          </option>
        ))}
      </select>
      <button type="button" disabled={!isReady} onClick={finish}>
        Add
      </button>
      <button type="button" onClick={close}>
        Cancel
      </button>
      {isTaken && <p class="fault">That field exists already.</p>}
      {name !== '' && !isTaken && <p class="quiet hint">This field is not added yet.</p>}
    </div>
  )
}
