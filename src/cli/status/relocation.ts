import { counted } from '../../core/fleet/format.ts'
import type { NodeStatus } from '../../index.ts'

export type LeaderStatus = Pick<NodeStatus['sync'], 'leader' | 'relocation'> &
  Partial<Pick<NodeStatus['sync'], 'links'>>

export function relocationRows({ leader, relocation, links = [] }: LeaderStatus): string[][] {
  const rows: string[][] = []
  const told = leader?.told
  if (told !== undefined) {
    const isThere = links.some(({ url, open }) => open && url === told)
    rows.push(['leader', `${isThere ? 'has moved' : 'moves'} to ${told}`])
  }
  if (relocation) {
    const { url, nodes } = relocation
    const knowing = nodes.filter(({ state }) => state === 'knows').length
    const know = knowing === 1 || nodes.length === 1 ? 'knows' : 'know'
    const who = `as ${knowing} of ${counted(nodes.length, 'node')} ${know}`
    rows.push(['moves to', `${url}, ${nodes.length === 0 ? 'but no node follows this one' : who}`])
  }
  return rows
}
