import { expect } from 'vitest'
import type { RoomMember } from '../../../src/client.ts'
import type { ServerOptions } from '../../../src/index.ts'
import { connected } from '../../client/connected.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { runningNode } from '../../server/running.ts'
import { tokenOf } from '../files/scene.ts'

export const ROOM = 'trips/7/here'

const everything = [{ verbs: ['read', 'write'] }]

/** A node at which Ada, Bob and Cai may read and write everything. */
export async function nodeWithUsers(options: ServerOptions = {}, others = {}) {
  const users = { ada: everything, bob: everything, cai: everything, ...others }
  const node = await runningNode({ tokenFile: await tokenFileOf(users), ...options })
  return { node, as: (name: string, url = node.url) => connected(url, { token: tokenOf(name) }) }
}

/** Polls the members of a room as `[principal, data]`, sorted by name. */
export const members = (room: { readonly value: readonly RoomMember[] }) =>
  expect.poll(() =>
    room.value
      .toSorted((a, b) => a.principal.localeCompare(b.principal))
      .map(({ principal, data }) => [principal, data]),
  )
