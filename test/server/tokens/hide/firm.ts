import { expect } from 'vitest'
import type { Client } from '../../../../src/client.ts'
import type { Server, ServerOptions } from '../../../../src/index.ts'
import type { TokenFile } from '../../../../src/server/tokens/schema.ts'
import { connected } from '../../../client/connected.ts'
import { officeWith, tokenOf } from '../../../features/users/fleet.ts'

export const PARTS = 'firms/x/parts/*'
export const PUMP = 'firms/x/parts/pump'
export const SHOWN = { name: 'Pump', stock: 1 }
export const HIDDEN = { code: 'SKERRY_FIELD_HIDDEN', status: 403 }

export const ROLES: NonNullable<TokenFile['roles']> = {
  office: [{ verbs: ['read', 'write', 'delete'], paths: ['firms/{team}/**'] }],
  tech: [
    {
      verbs: ['read'],
      paths: ['firms/{team}/parts/*', 'firms/{team}/archive/*'],
      hide: ['cents', 'offer'],
    },
    { verbs: ['read'], paths: ['firms/{team}/notes/*'] },
    { verbs: ['write', 'delete'], paths: ['firms/{team}/**'] },
  ],
}

export const tokenFor = (name: string, ...roles: string[]) => ({
  name,
  token: tokenOf(name),
  roles,
})

/** Starts a node at which Ada is a technician and Olga works in the office. It has one part with a price. */
export async function firm(options: ServerOptions = {}, file: TokenFile = {}) {
  const tokensWith = (...roles: string[]) => [
    tokenFor('ada', ...roles),
    tokenFor('olga', 'office:x'),
  ]
  const started = await officeWith({ roles: ROLES, tokens: tokensWith('tech:x'), ...file }, options)
  const node = started.office
  await node.state.set(PUMP, { ...SHOWN, cents: 700 })
  return {
    node,
    ada: connected(node.url, { token: tokenOf('ada') }),
    olga: connected(node.url, { token: tokenOf('olga') }),
    giveAda: (...roles: string[]) => started.change({ tokens: tokensWith(...roles) }),
  }
}

export async function readStored({ store }: Server, path = PUMP): Promise<unknown> {
  return JSON.parse((await store.read(path))?.data ?? 'null')
}

export async function untilRole(client: Client, role: string): Promise<void> {
  await expect.poll(() => client.sync.state.online && client.sync.state.roles).toContain(role)
}
