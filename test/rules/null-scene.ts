import { onTestFinished } from 'vitest'
import type { Where } from '../../src/core/query/options.ts'
import type { Server, ServerOptions } from '../../src/index.ts'
import { releasedBuild } from '../released/builds.ts'

export const GLOB = 'tasks/*'
const TASKS = { binned: { deletedAt: 7 }, blank: { deletedAt: null }, live: {} }
export const ALL = Object.keys(TASKS)
export const LIVE = { deletedAt: null }
export const BINNED = { deletedAt: { ne: null } }

/** A condition in a program and in a URL, and the tasks that meet it. */
export const CONDITIONS: [Where, string, string[]][] = [
  [LIVE, 'deletedAt:null', ['blank', 'live']],
  [BINNED, 'deletedAt:ne:null', ['binned']],
  [{ deletedAt: { in: [null, 7] } }, 'deletedAt:in:null,7', ALL],
  [{ deletedAt: { notIn: [null, 8] } }, 'deletedAt:notIn:null,8', ['binned']],
  [{ deletedAt: { eq: null, exists: true } }, '{"deletedAt":{"eq":null,"exists":true}}', ['blank']],
  [{ deletedAt: { ne: 7 } }, 'deletedAt:ne:7', ['blank', 'live']],
]

export async function fill(node: Server): Promise<Server> {
  for (const [id, data] of Object.entries(TASKS)) await node.state.set(`tasks/${id}`, data)
  return node
}

export async function releasedNode(options: ServerOptions = {}): Promise<Server> {
  const { createServer } = await releasedBuild('c1dcbf44')
  const node = await createServer({ port: 0, memory: true, ...options })
  onTestFinished(() => node.close())
  await node.listen()
  return fill(node)
}

export const idsOf = (entries: readonly { index: string }[] = []) =>
  entries.map(({ index }) => index).sort()
export const idsIn = (text: string) => ALL.filter((id) => text.includes(`tasks/${id}`))
