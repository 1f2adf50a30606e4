import { defineModel, type ModelClient } from 'skerry/client'

export const COLUMNS = { todo: 'To do', doing: 'In progress', done: 'Done' }
export const PRIORITIES = ['Low', 'Normal', 'High']

export type Status = keyof typeof COLUMNS

export interface Task {
  title: string
  status: Status
  /** An index of PRIORITIES. */
  priority: number
  /** A date as YYYY-MM-DD. */
  due: string
  /** The keys of an object merge. With an array, the last writer would win. */
  tags?: Record<string, true>
}

/** All data of the app. The compiler checks each read, write and role against it. */
export const model = defineModel({
  'teams/{team}/tasks/*': { type: {} as Task },
  'teams/{team}/checklists/*/*': { type: {} as { text: string; done: boolean; position: string } },
  // The parts of a description, which is a Yjs document.
  'teams/{team}/texts/*/*': {},
  // Lets a notice name a task that is gone.
  'teams/{team}/deleted/*': { type: {} as { title: string } },
})

type Client = ModelClient<typeof model>

export function addTask(client: Client, team: string, title: string, status: Status) {
  return client.push(`teams/${team}/tasks/*`, { title, status, priority: 1, due: dateIn(7) })
}

export function deleteTask(client: Client, team: string, id: string, title: string) {
  return client.batch([
    { op: 'delete', path: `teams/${team}/tasks/${id}` },
    { op: 'delete', path: `teams/${team}/checklists/${id}/*` },
    // After `deleteDocument`, nobody could read what an offline device still adds to the description.
    { op: 'delete', path: `teams/${team}/texts/${id}/*` },
    { op: 'set', path: `teams/${team}/deleted/${id}`, data: { title } },
  ])
}

/** Keeps all data of a team on this device. Otherwise it has only what the user has looked at. */
export function keepTeam(client: Client, team: string) {
  const globs = ['tasks/*', 'checklists/*/*', 'texts/*/*', 'deleted/*']
  return client.sync.keep(
    team,
    globs.map((glob) => `teams/${team}/${glob}`),
  )
}

/** Returns the local date some days from today. */
export function dateIn(days: number): string {
  const now = new Date()
  const date = new Date(Date.UTC(now.getFullYear(), now.getMonth(), now.getDate() + days))
  return date.toISOString().slice(0, 10)
}

/** Leaves out the present year. A value that is no date, as from another program, shows as it is. */
export function formatDate(value: string): string {
  const date = new Date(`${value}T00:00`)
  if (Number.isNaN(date.getTime())) return value
  const year = date.getFullYear() === new Date().getFullYear() ? undefined : 'numeric'
  return date.toLocaleDateString([], { year, month: 'short', day: 'numeric' })
}
