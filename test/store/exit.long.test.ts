import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { scratchDir } from '../cli/command.ts'

const SQLITE = new URL('../../src/store/sqlite/', import.meta.url).href

/** Runs `program` beside the writer thread of a new database, and returns how its process has ended. */
function endingOf(program: string) {
  const source = `
    import { writeFileSync } from 'node:fs'
    import { createDatabase, openDatabase } from '${SQLITE}driver.ts'
    import { MARK } from '${SQLITE}files.ts'
    import { runReport } from '${SQLITE}report.ts'
    import { DATABASE } from '${SQLITE}schema.ts'
    import { WriterThread } from '${SQLITE}writer.ts'
    const slow = 'WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 200000) SELECT sum(i) FROM n'
    createDatabase(DATABASE)
    writeFileSync(MARK, '')
    const writer = new WriterThread('.')
    ${program}`
  const options = { cwd: scratchDir(), encoding: 'utf8', timeout: 60_000 } as const
  const ending = spawnSync(process.execPath, ['--input-type=module', '-e', source], options)
  return { status: ending.status, stderr: ending.stderr }
}

test.each([
  ['writes', "Array.from({ length: 50 }, () => writer.call('commit', [[slow, []]]))"],
  ['reports', "[1, 2, 6].map((n) => runReport('.', slow.replace('200000', n * 200000), []))"],
])('process.exit() keeps its status while %s are running', (_, calls) => {
  // The query on the main thread gives the next call time to begin.
  const ending = endingOf(`
    await Promise.race(${calls})
    openDatabase(':memory:').exec(slow)
    process.exit(7)`)
  expect(ending).toEqual({ status: 7, stderr: '' })
})
