import { rolloutWords, stateWords, trialWords } from '../../features/rollouts/format.ts'
import { hasApplied, type Rollout, type RolloutNode } from '../../features/rollouts/rollout.ts'
import { shortIds } from '../ids.ts'
import { visible } from '../json.ts'
import { Failure, Panel, Pill, Table } from '../parts.tsx'
import { useLoaded } from '../poll.ts'
import type { ViewProps } from '../status.ts'
import { shortMoment } from '../time.ts'

const HEADS = ['Node', 'Has applied', 'Since', 'Present version']

/** Shows the rollouts of settings, each with the nodes that have or have not applied it. */
export function Rollouts({ session, tick }: ViewProps) {
  const { value = [], error } = useLoaded(() => session.json<Rollout[]>('_skerry/rollout'), [tick])
  if (value.length === 0) return null
  return (
    <Panel title="Rollouts">
      {error && <Failure error={error} />}
      {value.map((rollout) => (
        <details key={rollout.path}>
          <summary>
            {visible(rolloutWords(rollout, Date.now()))}
            {rollout.trial && <div class="quiet">{visible(trialWords(rollout.trial))}</div>}
          </summary>
          <Table label={`Rollout of ${rollout.path}`} heads={HEADS}>
            {rollout.nodes.map((node) => (
              <NodeRow key={node.node} node={node} />
            ))}
          </Table>
        </details>
      ))}
    </Panel>
  )
}

function NodeRow({ node }: { node: RolloutNode }) {
  const tone = hasApplied(node) ? 'good' : node.state === 'refused' ? 'bad' : 'warn'
  const words = stateWords(node, Date.now())
  return (
    <tr>
      <th scope="row">{shortIds(node.node)}</th>
      <td>{visible(node.version ?? 'nothing')}</td>
      <td>{node.sinceMs !== undefined && shortMoment(node.sinceMs)}</td>
      <td class="wide">
        <Pill tone={tone}>{node.state}</Pill>{' '}
        {visible(words.replace(new RegExp(`^${node.state}[:,]?`), ''))}
      </td>
    </tr>
  )
}
