import { type DragEvent, useState } from 'react'
import { useSync, useWatch } from 'skerry/react'
import { AddInput, Tag, TapShield } from './controls.tsx'
import { Details } from './details.tsx'
import { Leftovers } from './leftovers.tsx'
import { Viewers } from './presence.tsx'
import { client, report } from './session.ts'
import {
  addTask,
  COLUMNS,
  dateIn,
  formatDate,
  keepTeam,
  PRIORITIES,
  type Status,
  type Task,
} from './tasks.ts'
import { useOpenTask } from './use-open-task.ts'

export function Board({ team }: { team: string }) {
  const [text, setText] = useState('')
  const [tag, setTag] = useState('')
  const { id: openId, open, close } = useOpenTask(team)
  const { online, kept } = useSync(client)
  // A live query. Offline, the device answers it.
  const found = useWatch(client, `teams/${team}/tasks/*`, {
    where: tag ? { 'tags:keys': { has: tag } } : {},
    search: { text, fields: ['title'], typos: true },
    orderBy: 'priority:desc,due:asc',
    keepPreviousValue: true,
  })
  const tasks = found.value ?? []
  const { value: items = [] } = useWatch(client, `teams/${team}/checklists/*/*`)
  const itemsOf = (id: string) => items.filter(({ path }) => path.split('/')[3] === id)
  const tags = tag ? [tag] : new Set(tasks.flatMap(({ data }) => Object.keys(data.tags ?? {})))
  const copy = kept?.[team]
  const toggleCopy = () => (copy ? client.sync.release(team) : keepTeam(client, team)).catch(report)

  function add(title: string, status: Status) {
    // The search or the tag would hide the new task.
    setText('')
    setTag('')
    return addTask(client, team, title, status)
  }

  function column(status: Status) {
    const cards = tasks.filter(({ data }) => data.status === status)
    const drop = (event: DragEvent) => {
      const task = tasks.find(({ path }) => path === event.dataTransfer.getData('task'))
      if (task && task.data.status !== status) client.patch(task.path, { status }).catch(report)
    }
    return (
      <section
        key={status}
        id={status}
        onDragOver={(event) => event.preventDefault()}
        onDrop={drop}
      >
        <h2>
          {COLUMNS[status]} <small>{cards.length}</small>
        </h2>
        {cards.map(({ path, index, data, pending }) => (
          <button
            key={path}
            className={pending ? 'card pending' : 'card'}
            onClick={() => open(index)}
            onDragStart={(event) => event.dataTransfer.setData('task', path)}
            draggable
          >
            <Card task={data} checks={itemsOf(index).map((item) => item.data.done)} />
          </button>
        ))}
        <AddInput
          name={`${team} ${status}`}
          label="Add a task"
          add={(title) => add(title, status)}
        />
      </section>
    )
  }

  return (
    <>
      <Leftovers team={team} />
      <div className="row heading">
        <h1>{team}</h1>
        <Viewers team={team} />
        <button role="switch" aria-checked={!!copy} onClick={toggleCopy}>
          {!copy ? 'Make available offline' : copy.complete ? 'Available offline' : 'Downloading…'}
        </button>
      </div>
      <div className="row">
        <input
          type="search"
          placeholder="Search"
          value={text}
          onChange={({ target }) => setText(target.value)}
        />
        {[...tags].sort().map((name) => (
          <Tag key={name} name={name} removes={!!tag} onClick={() => setTag(tag ? '' : name)} />
        ))}
        {!online && !copy?.complete && <small>This device may lack some of the team's data.</small>}
      </div>
      {found.failure && <p role="alert">{found.failure.message}</p>}
      {copy?.error && <p role="alert">{copy.error.message}</p>}
      <div className="columns">{(Object.keys(COLUMNS) as Status[]).map(column)}</div>
      {openId ? <Details key={openId} team={team} id={openId} onClose={close} /> : <TapShield />}
    </>
  )
}

function Card({ task, checks }: { task: Task; checks: boolean[] }) {
  const day = formatDate(task.due)
  const isLate = task.status !== 'done' && task.due < dateIn(0)
  return (
    <>
      <strong>{task.title}</strong>
      <span className="row">
        {Object.keys(task.tags ?? {}).map((name) => (
          <Tag key={name} name={name} />
        ))}
      </span>
      <small className="row facts">
        <span data-priority={task.priority}>{PRIORITIES[task.priority]}</span>
        {checks.length > 0 && <span>{`✓ ${checks.filter(Boolean).length}/${checks.length}`}</span>}
        <time className={isLate ? 'danger' : ''}>{isLate ? `Was due ${day}` : day}</time>
      </small>
    </>
  )
}
