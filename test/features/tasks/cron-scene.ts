import type { AnyTask } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { openNode } from './scene.ts'

export const note: AnyTask['run'] = (_read, _data, { dueAt }) => [
  { op: 'push', path: 'runs/*', data: new Date(dueAt).toISOString().slice(5, 16) },
]

export async function openWith(
  task: AnyTask,
  data = scratchDir(),
  clock?: Parameters<typeof openNode>[1],
) {
  const tasks = { 'jobs/nightly': { cron: '0 2 * * *', timeZone: 'UTC', run: note, ...task } }
  const node = await openNode({ memory: false, data, tasks }, clock)
  await node.step(0)
  const runs = async () => (await node.state.list('runs/*')).map(({ data }) => data).sort()
  return { ...node, runs }
}
