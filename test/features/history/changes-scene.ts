import type { Server } from '../../../src/index.ts'
import { Caller } from '../../rules/caller.ts'

export interface Page {
  readonly changes: { path: string; data: unknown; members?: object[]; keptAt?: number }[]
  readonly next?: number
}

export async function changes(node: Server, query = ''): Promise<Page> {
  return JSON.parse(await new Caller(node, 'ada').ask('GET', `/_skerry/changes?${query}`)) as Page
}

export const entry = (path: string, updated: bigint, more: object = {}) => ({
  ...{ path, created: 1n, updated, origin: 'shop', data: `${updated}`, ...more },
})

export const version = {
  path: 'a',
  version: 'v',
  kind: 'current',
  created: 1e9,
  updated: 2e9,
  data: 1,
}
