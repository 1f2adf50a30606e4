/** Measures a sign-in and a write at nodes with 10 and with 1,000 teams. Each user is in two teams. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { hashPassword } from '../src/index.ts'
import { median, printRatio } from './lib/figures.ts'
import { startNode } from './lib/node.ts'

const USERS_PER_TEAM = 5
const WARM_UP = 50
const SAMPLES = 250
const PASSWORD = 'the password of all'

const inTeam = (...verbs: string[]) => [
  { verbs, paths: ['teams/{team}/**'] },
  { verbs, paths: ['tasks/*'], where: { team: '{team}' } },
]
const roles = { editor: inTeam('read', 'write'), viewer: inTeam('read') }
// A hash of the usual cost would hide all else in a sign-in.
const password = await hashPassword(PASSWORD, { ln: 2, p: 1 })
const dir = mkdtempSync(join(tmpdir(), 'skerry-bench-'))

async function sideWith(teams: number) {
  const people = Array.from({ length: teams * USERS_PER_TEAM }, (_, n) => ({
    name: `user-${n}`,
    roles: [`editor:t${n % teams}`, `viewer:t${(n + 1) % teams}`],
    password,
  }))
  const file = join(dir, `${teams}.json`)
  writeFileSync(file, JSON.stringify({ roles, people }), { mode: 0o600 })
  return { teams, node: await startNode('--token-file', file), times: new Map<string, number[]>() }
}

const [few, many] = [await sideWith(10), await sideWith(1000)]
for (let n = 0; n < WARM_UP + SAMPLES; n++) {
  for (const { teams, node, times } of n % 2 === 0 ? [few, many] : [many, few]) {
    const post = async (what: string, path: string, body: object, headers = {}) => {
      const start = performance.now()
      const answer = await fetch(`${node.url}/${path}`, {
        method: 'POST',
        headers,
        body: JSON.stringify(body),
      })
      const text = await answer.text()
      const ms = performance.now() - start
      if (!answer.ok) throw new Error(`${what} failed: ${text}`)
      if (n >= WARM_UP) times.set(what, [...(times.get(what) ?? []), ms])
      return text
    }
    const [name, team] = [`user-${n % (teams * USERS_PER_TEAM)}`, `t${n % teams}`]
    const signedIn = await post('a sign-in', '_skerry/sign-in', { name, password: PASSWORD })
    const headers = { authorization: `Bearer ${(JSON.parse(signedIn) as { token: string }).token}` }
    await post("a token's first write", `teams/${team}/notes/${n}`, { team }, headers)
    await post('a write by path', `teams/${team}/tasks/${n}`, { team }, headers)
    await post('a row-level write', `tasks/${n}`, { team }, headers)
  }
}
for (const [what, times] of many.times) {
  const [ours, theirs] = [median(times), median(few.times.get(what)!)]
  printRatio(`${what} with 1,000 teams`, { ours, theirs, peer: 'with 10', unit: 'ms' })
}
await Promise.all([few.node.stop(), many.node.stop()])
rmSync(dir, { recursive: true })
