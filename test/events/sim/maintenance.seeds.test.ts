import { env } from 'node:process'
import { expect, test } from 'vitest'
import { type MaintenanceReport, MaintenanceScenario } from './maintenance.ts'

// The variables are those of scenario.seeds.test.ts. A run takes longer here, so only a part of many seeds is played.

const asked = Number(env['EVENTS_SEEDS'] ?? 4)
const seeds = Math.max(Math.min(asked, 4), Math.ceil(asked / 4))
const first = Number(env['EVENTS_FIRST_SEED'] ?? 1)

test('events survive while machines are added, replaced and decommissioned', async () => {
  const totals: Partial<MaintenanceReport> = {}
  const findings: string[] = []
  for (let seed = first; seed < first + seeds; seed++) {
    try {
      const report = await new MaintenanceScenario(seed).run()
      for (const name of Object.keys(report) as (keyof MaintenanceReport)[]) {
        totals[name] = (totals[name] ?? 0) + report[name]
      }
    } catch (error) {
      findings.push(String(error))
    }
  }
  console.log(JSON.stringify({ seeds, first, findings: findings.length, ...totals }))
  expect(findings).toEqual([])
  expect(totals.acknowledged).toBeGreaterThan(20 * seeds)
  if (seeds >= 15) expect(Object.values(totals)).not.toContain(0)
}, 1_200_000)
