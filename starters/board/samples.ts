import { type Server, typedState } from 'skerry'
import { dateIn, model } from './page/tasks.ts'

const TASKS = [
  ['design', 'todo', 2, 2, 'Fix the contrast of error messages', 'bug', 'web'],
  ['design', 'todo', 1, 5, 'Draw the empty states', 'mobile'],
  ['design', 'todo', 0, 14, 'Choose photos for the blog', 'brand'],
  ['design', 'doing', 2, 1, 'Redesign the checkout', 'web', 'mobile'],
  ['design', 'doing', 1, -1, 'Interview five customers', 'research'],
  ['design', 'done', 1, -3, 'Pick a typeface', 'brand'],
  ['support', 'todo', 2, 1, 'Answer the refund requests', 'billing'],
  ['support', 'doing', 1, 4, 'Rewrite the help on passwords', 'docs'],
] as const

export async function addSamples(node: Server): Promise<void> {
  const state = typedState(model, node.state)
  for (const [id, [team, status, priority, days, title, ...names]] of TASKS.entries()) {
    const tags = Object.fromEntries(names.map((name) => [name, true as const]))
    await state.set(`teams/${team}/tasks/${id}`, {
      title,
      status,
      priority,
      due: dateIn(days),
      tags,
    })
  }
  for (const [id, text] of ['Sketch the flow', 'Build a prototype', 'Test on a phone'].entries()) {
    await state.set(`teams/design/checklists/3/${id}`, { text, done: id < 2, position: `a${id}` })
  }
}
