import { APP_PATH } from '../../core/rollout.ts'
import { hasApplied, type Rollout, type RolloutNode, type Trial } from './rollout.ts'
import { counted, listed, spanOf } from '../status/format.ts'

const MAX_NAMED = 5

/** Summarises a rollout: `prices, version 12: applied by 41 of 43 nodes; missing shop8 (away for 3 d) and …`. */
export function rolloutWords({ path, version, nodes }: Rollout, nowMs: number): string {
  const name = path === APP_PATH ? 'the app' : path
  if (version === undefined) return `${name}: this node has no version to compare with`
  const missing = nodes
    .filter((node) => !hasApplied(node))
    .map((node) => `${node.node} (${stateWords(node, nowMs)})`)
  const count = `applied by ${nodes.length - missing.length} of ${counted(nodes.length, 'node')}`
  return `${name}, version ${version}: ${count}${missing.length > 0 ? `; missing ${listed(missing, MAX_NAMED)}` : ''}`
}

export function stateWords(
  { state, error, linked, awaySinceMs }: RolloutNode,
  nowMs: number,
): string {
  const step = state === 'refused' ? `refused: ${error}` : state
  if (linked) return step
  const away = awaySinceMs === undefined ? 'away' : `away for ${spanOf(nowMs - awaySinceMs, 1)}`
  return state === 'waiting' ? away : `${step}, ${away}`
}

export function trialWords({ nodes, state, reason }: Trial): string {
  return `trial on ${listed(nodes, MAX_NAMED)}: ${state}${reason === undefined ? '' : `, since ${reason}`}`
}
