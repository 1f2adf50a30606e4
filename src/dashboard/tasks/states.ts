import type { TaskState } from '../../features/tasks/operator-api.ts'
import type { Tone } from '../parts.tsx'

export const STATES: Readonly<Record<TaskState, { title: string; tone: Tone }>> = {
  givenUp: { title: 'given up', tone: 'bad' },
  inDoubt: { title: 'in doubt', tone: 'bad' },
  invalid: { title: 'no valid time', tone: 'bad' },
  retrying: { title: 'failing', tone: 'warn' },
  running: { title: 'running', tone: 'good' },
  due: { title: 'due', tone: 'neutral' },
  held: { title: 'held', tone: 'neutral' },
  waiting: { title: 'waiting', tone: 'neutral' },
}
