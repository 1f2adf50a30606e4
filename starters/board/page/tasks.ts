import type { TypedClient } from 'skerry/client'
import { deleteDocument } from 'skerry/yjs'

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

/** The compiler checks each read and write against these. Descriptions are Yjs documents in `texts`. */
export type Paths = {
  'teams/*/tasks/*': Task
  'teams/*/checklists/*/*': { text: string; done: boolean; position: string }
}

type Client = TypedClient<Paths>

export function addTask(client: Client, team: string, title: string, status: Status) {
  return client.push(`teams/${team}/tasks/*`, { title, status, priority: 1, due: dateIn(7) })
}

export async function deleteTask(client: Client, team: string, id: string) {
  await client.batch([
    { op: 'delete', path: `teams/${team}/tasks/${id}` },
    { op: 'delete', path: `teams/${team}/checklists/${id}/*` },
  ])
  await deleteDocument(client, `teams/${team}/texts/${id}`)
}

/** Keeps all data of a team on this device. Otherwise it has only what the user has looked at. */
export function keepTeam(client: Client, team: string) {
  const globs = ['tasks/*', 'checklists/*/*', 'texts/*/*'].map((glob) => `teams/${team}/${glob}`)
  return client.sync.keep(team, globs)
}

/** Returns the local date some days from today. */
export function dateIn(days: number): string {
  const now = new Date()
  const date = new Date(Date.UTC(now.getFullYear(), now.getMonth(), now.getDate() + days))
  return date.toISOString().slice(0, 10)
}
