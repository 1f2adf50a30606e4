import { expect, test } from 'vitest'
import { whyMissing } from '../support/packages.ts'
import { read } from '../repo/sources.ts'
import { FILE, FLEET_GUIDES, follow, GUIDES } from './guide.ts'

const TIMEOUT = { timeout: 120_000 }
const FEED_GUIDE = 'docs/guides/feed.md'
const RECEIVER_GUIDE = 'docs/guides/receiver.md'
/** `tools.long.test.ts` follows these. */
const WITH_TOOLS = ['docs/guides/express.md', 'docs/guides/python.md']
/** No test follows these, since they install a framework from the registry, which tests may not call. */
const WITH_FRAMEWORKS = ['docs/guides/vite.md', 'docs/guides/nextjs.md', 'docs/guides/expo.md']
/** `test/starters` runs their projects. */
const STARTERS = ['docs/guides/chat.md', 'docs/guides/till.md']
/** `rental.long.test.ts` follows this one. */
const RENTAL = 'docs/guides/business.md'
/** `vite.long.test.ts` follows this one. */
const VITE_SIGN_UP = 'docs/guides/vite-sign-up.md'
const OTHERS = [
  VITE_SIGN_UP,
  ...FLEET_GUIDES,
  ...WITH_TOOLS,
  ...WITH_FRAMEWORKS,
  FEED_GUIDE,
  RECEIVER_GUIDE,
  ...STARTERS,
  RENTAL,
]
const guides = GUIDES.filter((path) => !OTHERS.includes(path))
const whyNoPython = whyMissing('python3')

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
      if (step !== 1) return
      said.push(await run('curl -s "$SKERRY_URL/users/*"'))
      const rows = String.raw`id;name;zip\r\nmia@example.org;Zoë;01067\r\n`
      await run(`printf '${rows}' > people.csv`)
      const skerry = 'node dist/src/cli/main.js'
      said.push(await run(`${skerry} import people.csv --into 'people/*'`))
      said.push(await run(`${skerry} get people/mia@example.org`))
    })
    expect(said).toEqual([
      expect.stringContaining('"data":{"name":"Ada"}'),
      'columns: id (text), name (text), zip (text)\nthe import adds 1 entry, changes 0 and leaves 0\n1 record imported\n',
      '{"id":"mia@example.org","name":"Zoë","zip":"01067"}\n',
    ])
  },
)

test.each(guides)('%s does what it says', TIMEOUT, (path) => follow(path))

test(`${RECEIVER_GUIDE} does what it says`, TIMEOUT, async (context) => {
  if (whyNoPython) context.skip(whyNoPython)
  await follow(RECEIVER_GUIDE)
})

test(
  `${FEED_GUIDE} does what it says, and its script starts over at another node`,
  TIMEOUT,
  async (context) => {
    if (whyNoPython) context.skip(whyNoPython)
    let table = ''
    await follow(FEED_GUIDE, async (step, { run }) => {
      if (step !== 10) return
      expect((await run('cat tasks.jsonl')).match(/tasks\/\d/g)).toEqual([
        'tasks/2',
        'tasks/1',
        'tasks/3',
      ])
      await run('kill %1; wait %1')
      await run('skerry serve --memory &')
      await run(`skerry set tasks/9 '{"votes":9}'`)
      const select = async () =>
        (table = await run("skerry sql --data stats.sqlite --csv 'select * from tasks'"))
      await expect.poll(select).toContain('tasks/9')
    })
    expect(table).toBe('path,votes\ntasks/9,9\n')
  },
)
