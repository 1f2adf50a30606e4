import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { root } from '../repo/sources.ts'

const PRINTED = {
  pivot: ['the shop has the user {"role":"cashier"}', 'the office has the currency EUR'],
  pantheon: [
    ...['north is alive with 2 feeds', 'south is alive with 2 feeds'],
    ...['north is alive with 4 feeds', 'south is dead with 0 feeds', 'feed-1 belongs to north'],
  ],
  alldata: ['the client got 201', 'the north has {"celsius":21}', 'the south has {"celsius":21}'],
}

test.for(Object.entries(PRINTED))(
  'examples/%s.js runs, and ends by itself',
  async ([name, lines], { signal }) => {
    const { stdout } = await promisify(execFile)(process.execPath, [`examples/${name}.js`], {
      cwd: root,
      signal,
    })
    expect(stdout.trimEnd().split('\n')).toEqual(lines)
  },
)
