import { expect } from 'vitest'
import { article } from '../../../bench/lib/articles.ts'
import type { Client, ListQuery } from '../../../src/client.ts'
import type { Server } from '../../../src/index.ts'

export const keep = ['articles/*']

const QUERIES: ListQuery[] = [
  {},
  { where: { barcode: article(7).barcode } },
  { where: { name: { contains: 'cafe no. 1' } }, orderBy: 'name', collate: 'de', limit: 5 },
  { where: { cents: { in: [1, 101] } }, orderBy: '$updated' },
]

export async function expectSameAnswers(client: Client, { state }: Server): Promise<void> {
  for (const query of QUERIES) {
    const found = await client.list('articles/*', query)
    expect([found.source, found.complete]).toEqual(['device', true])
    expect(await state.list('articles/*', query)).toMatchObject(found)
  }
}

export const namesIn = ({ sync }: Client) => Object.keys(sync.state.kept ?? {})
