import { z } from 'zod'
import { type Client, defineAction } from '../../../src/client.ts'
import type { Server, ServerOptions } from '../../../src/index.ts'
import { tokenOf } from '../../features/files/scene.ts'
import { tokenFileOf } from '../../rules/caller.ts'
import { EVERY_VERB } from '../../server/devices/recovery/scene.ts'
import { runningNode } from '../../server/running.ts'
import { connected } from '../connected.ts'
import { dataOf, tablet } from './tablet.ts'

interface Paths {
  'seats/*': { by: string; isPaid?: boolean; note?: string; photo?: object }
  'stock/tickets': { left: number }
}

export const action = defineAction<Paths>()

export const book = action({
  schema: z.object({ seat: z.string(), photo: z.looseObject({}).optional() }),
  async run(read, { seat, photo }, { principal = '', refuse }) {
    if (await read.get(`seats/${seat}`)) refuse(`${seat} is taken`)
    return [
      { op: 'set', path: `seats/${seat}`, data: { by: principal, ...(photo && { photo }) } },
      { op: 'add', path: 'stock/tickets', data: { left: -1 } },
    ]
  },
})

export const pay = action({
  schema: z.object({ seat: z.string(), isPaid: z.boolean() }),
  async run(read, { seat, isPaid }, { refuse }) {
    const found = (await read.get(`seats/${seat}`)) ?? refuse('no such seat')
    if (!!found.data.isPaid === isPaid) refuse('it is so already')
    return [{ op: 'patch', path: found.path, data: { isPaid } }]
  },
})

export const keep = ['seats/*', 'stock/*']
export const CLERK = [
  { verbs: ['read'], paths: keep },
  { verbs: ['write'], paths: ['book/*', 'pay/*', 'notes/*'] },
  { verbs: ['write'], paths: ['seats/*'], fields: ['note'] },
]

export async function optionsOf(more: ServerOptions = {}): Promise<ServerOptions> {
  const own = [{ verbs: ['write'], paths: ['book/*'], where: { seat: 'own' } }]
  const users = { ada: CLERK, bob: CLERK, boss: EVERY_VERB, guest: [CLERK[0]!], own }
  return { tokenFile: await tokenFileOf(users), actions: { 'book/*': book, 'pay/*': pay }, ...more }
}

export async function cinema(more?: ServerOptions) {
  const node = await runningNode(await optionsOf(more))
  await node.state.set('stock/tickets', { left: 10 })
  const ada = tablet({ keep, token: tokenOf('ada') })
  await ada.visit(node)
  return { node, ada, bob: connected(node.url, { token: tokenOf('bob') }) }
}

export async function shownBy(reader: Pick<Client, 'list'> | Server['state']) {
  const list = (glob: string) => (reader as Client).list<{ left: number }>(glob)
  return { ...dataOf(await list('seats/*')), ...(await list('stock/*'))[0]!.data }
}

export const refusedOf = ({ sync }: Client) =>
  sync.state.refused.map(({ write, error }) => `${write.path.split('/')[0]}: ${error.message}`)
