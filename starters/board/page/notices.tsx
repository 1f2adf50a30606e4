import { useEffect, useState } from 'react'
import type { RefusedWrite } from 'skerry/client'
import { useSync, useWatch } from 'skerry/react'
import { readRefusedText } from 'skerry/yjs'
import { client, report } from './session.ts'
import { COLUMNS, formatDate, PRIORITIES, type Status } from './tasks.ts'

const { sync } = client

/** Returns the path of the task that an entry belongs to. */
function taskOf(path: string) {
  const [, team, , id] = path.split('/')
  return `teams/${team}/tasks/${id}` as const
}

const isText = (path: string) => path.split('/')[2] === 'texts'

/** Tells the user of writes that went wrong, which may be hours after they were made. */
export function Notices() {
  const { refused } = useSync(client)
  const [hasUpdate, setHasUpdate] = useState(false)
  useEffect(() => {
    const updated = () => setHasUpdate(true)
    addEventListener('skerry:update', updated)
    return () => removeEventListener('skerry:update', updated)
  }, [])
  const refusedTasks = new Set(refused.map(({ write }) => taskOf(write.path)))
  return (
    <>
      {[...refusedTasks].map((task) => (
        <Refused key={task} writes={refused.filter(({ write }) => taskOf(write.path) === task)} />
      ))}
      <LostEdits />
      <StorageWarning />
      {hasUpdate && (
        <p role="alert">
          <span>A new version is ready.</span>
          <button onClick={() => location.reload()}>Reload</button>
        </p>
      )}
    </>
  )
}

/** Safari deletes a site's data after seven days without a visit, unless the app is on the home screen. */
function StorageWarning() {
  const { storage, online, pending, refused, files } = useSync(client)
  const hasUnsent = pending + refused.length + files.unsent > 0
  if (storage === 'lasting' || online || !hasUnsent) return null
  return (
    <p role="alert">
      This browser may delete unsent changes. Connect to send them. To keep later ones safe, add
      this app to your home screen.
    </p>
  )
}

/** The refused writes of a task build on each other, so they are discarded together. */
function Refused({ writes }: { writes: RefusedWrite[] }) {
  const [{ write, error }] = writes
  const { roles, setAside = 0 } = useSync(client)
  const { isDeleted, isMissing } = useTask(write.path)
  const hasLeft = roles && !roles.includes(`member:${write.path.split('/')[1]}`)
  let reason = error.message
  if (error.code === 'SKERRY_NOT_FOUND') reason = 'what you have changed is gone'
  if (isDeleted) reason = 'the task was deleted'
  if (hasLeft) reason = 'you have no access to its team'
  // Later edits of a description need the refused ones, so those stay while the user has the task.
  const isGone = hasLeft || isMissing
  const paths = writes.map((each) => each.write.path).filter((path) => isGone || !isText(path))
  const description = readRefusedText(writes, 'body')
  function discard() {
    if (!confirm('Discard your change?')) return
    for (const path of paths) sync.dismiss(path, 'refused').catch(report)
  }
  // After a restore, the task may be among the lost entries. The edit is sent again once it is back.
  if (setAside > 0 && writes.some((each) => each.error.code === 'SKERRY_NOT_FOUND'))
    return (
      <p role="alert">
        <span>
          Your change to <Title path={write.path} /> waits until the server has its lost data back.
        </span>
      </p>
    )
  return (
    <p role="alert">
      <span>
        Your change to <Title path={write.path} /> was refused: {reason}.
        {writes.map(({ write }, at) => (
          <Values key={at} path={write.path} data={write.data} />
        ))}
        {description && <q>Description: {description}</q>}
      </span>
      {!isDeleted && <button onClick={() => sync.retry().catch(report)}>Try again</button>}
      {paths.length > 0 && <button onClick={discard}>Discard</button>}
    </p>
  )
}

/**
 * When two users change the same field, the later edit wins. This shows the values that lost. They share one button,
 * so that a double tap dismisses no further notice.
 */
function LostEdits() {
  const { overruled, conflicts = [] } = useSync(client)
  const mine = overruled.map(({ write: { path, data } }) => ({ path, data, isMine: true }))
  const theirs = conflicts.map(({ path, replaced }) => ({ path, data: replaced, isMine: false }))
  // The provider of a description recovers its lost edits, so those must not be dismissed.
  const edits = [...mine, ...theirs].filter(({ path }) => !isText(path))
  if (edits.length === 0) return null
  function dismiss() {
    for (const { path, isMine } of edits)
      sync.dismiss(path, isMine ? 'overruled' : 'conflicts').catch(report)
  }
  return (
    <p role="alert">
      {edits.map(({ path, data, isMine }, at) => (
        <span key={at}>
          {describeLoss(data, isMine)} in <Title path={path} />.
          <Values path={path} data={data} />
        </span>
      ))}
      <button onClick={dismiss}>OK</button>
    </p>
  )
}

function describeLoss(data: unknown, isMine: boolean): string {
  if (!isMine) return "You have replaced somebody else's edit"
  // The only batch is the deletion of a task.
  return Array.isArray(data)
    ? 'Your deletion has missed a newer change'
    : 'A newer change has replaced yours'
}

/** Shows the fields of a write in the words of the form. */
function Values({ path, data }: { path: string; data: unknown }) {
  // The data of a batch is its list of writes.
  if (isText(path) || Array.isArray(data)) return null
  return Object.entries(data ?? {})
    .filter(([field]) => field !== 'position')
    .map(([field, value]) => <q key={field}>{describe(field, value)}</q>)
}

function describe(field: string, value: unknown): string {
  switch (field) {
    case 'status':
      return `Status: ${COLUMNS[value as Status]}`
    case 'priority':
      return `Priority: ${PRIORITIES[value as number]}`
    case 'due':
      return `Due: ${formatDate(String(value))}`
    case 'tags': {
      const tags = Object.entries(value ?? {})
      return `Tags: ${tags.map(([name, isSet]) => (isSet ? name : `not ${name}`)).join(', ')}`
    }
    case 'text':
      return `Checklist: ${value}`
    case 'done':
      return value ? 'Ticked' : 'Not ticked'
    default:
      return `${field[0].toUpperCase()}${field.slice(1)}: ${value}`
  }
}

/** Watches the task that an entry belongs to. */
function useTask(path: string) {
  const [, team, , id] = path.split('/')
  const task = useWatch(client, taskOf(path))
  const deleted = useWatch(client, `teams/${team}/deleted/${id}`)
  const isMissing = task.complete && !task.value
  const title = task.value?.data.title ?? deleted.value?.data.title ?? `a task of ${team}`
  return { title, isMissing, isDeleted: isMissing && !!deleted.value }
}

function Title({ path }: { path: string }) {
  return <b>{useTask(path).title}</b>
}
