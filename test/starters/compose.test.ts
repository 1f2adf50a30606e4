import { expect, test } from 'vitest'
import { read } from '../repo/sources.ts'

// No test has a Docker engine, so these compare the settings with the manual.

const manual = read('docs/operate/production.md')

test("the app's log goes to the journal, under the tag that the manual reads, and Caddy's is rotated", () => {
  const [, app, caddy] = read('starters/shared/compose.yaml').split(/^ {2}(?:app|caddy):$/m)
  const [, tag] = /`sudo journalctl -t (\S+)`/.exec(manual)!
  expect(app).toContain(`logging:\n      driver: journald\n      options: { tag: ${tag} }`)
  expect(caddy).toContain('logging:\n      driver: local')
})

test('the key for a restore goes into a folder that the container sees', () => {
  const [, folder] = /--identity "\$(\w+)\//.exec(manual)!
  expect(read('starters/shared/compose.yaml')).toContain(`- \${${folder}:?}:\${${folder}:?}`)
})
