import { median } from '../lib/figures.ts'
import { get, post, pocketBaseGet, pocketBasePatch, roundsOf } from '../lib/http-sides.ts'
import type { NextRequest } from '../lib/load.ts'
import { POCKETBASE } from '../lib/pocketbase.ts'
import { isInstalled } from '../lib/program.ts'
import type { Row } from './row.ts'

const ROUNDS = 7

/** Measures durable writes by HTTP. */
export async function* posts(): AsyncGenerator<Row> {
  const rates = await ratesOf(post, pocketBasePatch, 'PocketBase, not synced')
  yield {
    question: 'rate of durable POST, 64 connections',
    ...rates,
    goal: { bound: '≥', value: 0.6 },
  }
}

/** Measures reads of single entries by HTTP. */
export async function* gets(): AsyncGenerator<Row> {
  const rates = await ratesOf(get, pocketBaseGet, 'PocketBase')
  yield { question: 'rate of cached GET, 64 connections', ...rates }
}

async function ratesOf(next: NextRequest, forPocketBase: NextRequest, label: string) {
  const hasPeer = isInstalled(POCKETBASE)
  const rounds = await roundsOf('durable', next, ROUNDS, hasPeer ? forPocketBase : undefined)
  const rateOf = (side: 'ours' | 'theirs' | 'pocketBase') =>
    median(rounds.map((round) => round[side]!.perSecond))
  const peers = [{ name: 'bare node:http, in memory', value: rateOf('theirs') }]
  if (hasPeer) peers.push({ name: label, value: rateOf('pocketBase') })
  return { ours: rateOf('ours'), unit: 'requests/s', peers, ratiosOnly: true }
}
