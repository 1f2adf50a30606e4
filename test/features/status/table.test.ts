import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Registry } from '@prometheus-io/client'
import { expect, test } from 'vitest'
import { FINDING_KINDS, FINDINGS } from '../../../src/core/fleet/findings.ts'
import { addFleetMetrics } from '../../../src/features/status/metrics/fleet.ts'
import { root } from '../../repo/sources.ts'

const read = (path: string) => readFileSync(join(root, path), 'utf8')

test('the runbooks have one remedy for each kind of finding, and for no other', () => {
  const tables = read('docs/operate/runbook.md') + read('docs/operate/fleet-runbook.md')
  const rows = tables.matchAll(/^\| `([\w-]+)` +\|[^|]+\|[^|]*\w[^|]*\|$/gm)
  expect(Array.from(rows, ([, kind]) => kind).sort()).toEqual([...FINDING_KINDS].sort())
})

test.each(FINDING_KINDS)('a finding of the kind %s has an alert', (kind) => {
  const rules = read('deploy/alerts.yaml')
  const { alert } = FINDINGS[kind]
  const [, leftOut] = /skerry_findings\{from="", kind!~"([^"]+)"\}/.exec(rules)!
  expect(rules).toContain(`- alert: ${alert}\n`)
  expect(new RegExp(`^(${leftOut})$`).test(kind)).toBe(alert !== 'SkerryNeedsAttention')
})

test.each(FINDING_KINDS)(
  'a finding of the kind %s at a follower is a metric of its leader',
  async (kind) => {
    const about = { madeMs: Date.now(), version: '1' }
    const fleet = [
      { ...about, id: 'office', peers: [{ id: 'shop', linked: true }], findings: [] },
      {
        ...about,
        id: 'shop',
        peers: [],
        findings: [{ kind, urgency: 'now', says: '', advice: '' }],
      },
    ]
    const status = { id: 'office', leads: true, fleet, sync: { waiting: [], peers: [] } }
    const registry = new Registry()
    addFleetMetrics(registry, () => status as never)
    expect(await registry.metrics()).toContain(
      `skerry_findings{kind="${kind}",peer="shop",from="shop"} 2`,
    )
  },
)
