import { generateKeyBetween } from 'fractional-indexing'
import { useWatch } from 'skerry/react'
import { AddInput, Field, Tag, TapShield, TaskPath } from './controls.tsx'
import { Description } from './description.tsx'
import { client, closeTexts, report } from './session.ts'
import { COLUMNS, deleteTask, PRIORITIES, type Status, type Task } from './tasks.ts'
import { blur } from './use-open-task.ts'

const showModal = (dialog: HTMLDialogElement | null) => dialog?.showModal()

export function Details({ team, id, onClose }: { team: string; id: string; onClose(): void }) {
  const { value: entry } = useWatch(client, `teams/${team}/tasks/${id}`)
  if (!entry) return null
  const { path, data: task } = entry
  // A patch names only what has changed, so that it merges with the edits of others.
  const edit = (changes: Partial<Task>) => client.patch(path, changes).catch(report)
  const setTag = (name: string, value: true | null) =>
    client.patch(path, { tags: { [name]: value } }).catch(report)
  async function addTag(name: string) {
    // A patch refuses keys such as `$set`.
    if (name.startsWith('$')) throw new Error("A tag can't begin with $.")
    await setTag(name.toLowerCase(), true)
  }
  const removeTag = (name: string) => confirm(`Remove the tag "${name}"?`) && setTag(name, null)
  const textPath = `teams/${team}/texts/${id}`
  async function remove() {
    if (!confirm('Delete this task?')) return
    onClose()
    await closeTexts(textPath)
    await deleteTask(client, team, id, task.title).catch(report)
  }
  return (
    <dialog ref={showModal} onCancel={blur} onClose={onClose} closedby="any" aria-label="Task">
      <TapShield />
      <form method="dialog" onSubmit={blur}>
        <button aria-label="Close">✕</button>
      </form>
      <TaskPath value={path}>
        <Field label="Title" value={task.title} save={(title) => edit({ title })} required />
        <div className="fields">
          <label>
            Status
            <select
              value={task.status}
              onChange={(e) => edit({ status: e.target.value as Status })}
            >
              {Object.entries(COLUMNS).map(([status, name]) => (
                <option key={status} value={status} label={name} />
              ))}
            </select>
          </label>
          <label>
            Priority
            <select value={task.priority} onChange={(e) => edit({ priority: +e.target.value })}>
              {PRIORITIES.map((name, priority) => (
                <option key={name} value={priority} label={name} />
              ))}
            </select>
          </label>
          <Field
            label="Due"
            type="date"
            // The input takes "27" for the year 0027, and years of five digits.
            min="2000-01-01"
            max="2099-12-31"
            value={task.due}
            save={(due) => edit({ due })}
            required
          />
        </div>
      </TaskPath>
      <h3>Tags</h3>
      <div className="row">
        {Object.keys(task.tags ?? {}).map((name) => (
          <Tag key={name} name={name} removes onClick={() => removeTag(name)} />
        ))}
        <AddInput name={`${path} tags`} label="Add a tag" add={addTag} />
      </div>
      <h3>Description</h3>
      <Description path={textPath} />
      <h3>Checklist</h3>
      <Checklist team={team} id={id} />
      <button className="danger" onClick={remove}>
        Delete task
      </button>
    </dialog>
  )
}

/** Each item is an entry of its own, so that several users can add and tick items offline. */
function Checklist({ team, id }: { team: string; id: string }) {
  const glob = `teams/${team}/checklists/${id}/*` as const
  const { value: items = [] } = useWatch(client, glob, { orderBy: 'position' })
  const position = generateKeyBetween(items.at(-1)?.data.position, null)
  // Without a question, a double tap would also remove the next item, which moves under the finger.
  const remove = (path: string, text: string) =>
    confirm(`Remove "${text}"?`) && client.delete(path).catch(report)
  return (
    <>
      {items.map(({ path, data: { text, done } }) => (
        <div key={path} className="item">
          <label>
            <input
              type="checkbox"
              checked={done}
              onChange={() => client.patch(path, { done: !done }).catch(report)}
            />
            {text}
          </label>
          <button aria-label={`Remove ${text}`} onClick={() => remove(path, text)}>
            ×
          </button>
        </div>
      ))}
      <AddInput
        name={glob}
        label="Add an item"
        add={(text) => client.push(glob, { text, done: false, position })}
      />
    </>
  )
}
