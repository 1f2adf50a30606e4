import { expect, test } from 'vitest'
import { read } from '../repo/sources.ts'
import { FILE, FLEET_GUIDES, follow, GUIDES } from './guide.ts'

const TIMEOUT = { timeout: 120_000 }
const guides = GUIDES.filter((path) => !FLEET_GUIDES.includes(path))

test('there are guides', () => expect(guides.length).toBeGreaterThan(4))

test(
  'the programs and commands of the README work, and a spreadsheet is imported and read back',
  TIMEOUT,
  async () => {
    const said: string[] = []
    await follow('README.md', async (step, { run }) => {
      if (step === 0) {
        const programs = [...read('README.md').matchAll(FILE)]
        expect(programs).toHaveLength(3)
        for (const [, name, code = ''] of programs) {
          const [, printed] = /^console\.log.* \/\/ (.+\n)/m.exec(code) ?? []
          expect(await run(`node ${name}`)).toBe(printed)
        }
      }
      if (step !== 2) return
      said.push(await run('curl -s "$SKERRY_URL/users/*"'))
      const rows = String.raw`id;name;zip\r\nmia@example.org;Zoë;01067\r\n`
      await run(`printf '${rows}' > people.csv`)
      const skerry = 'node dist/src/cli/main.js'
      said.push(await run(`${skerry} import people.csv --into 'people/*'`))
      said.push(await run(`${skerry} get people/mia@example.org`))
    })
    expect(said).toEqual([
      expect.stringContaining('"data":{"name":"Ada"}'),
      'columns: id (text), name (text), zip (text)\n1 record imported\n',
      '{"id":"mia@example.org","name":"Zoë","zip":"01067"}\n',
    ])
  },
)

test.each(guides)('%s does what it says', TIMEOUT, (path) => follow(path))
