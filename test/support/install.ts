import { whyNoPostgres } from '../features/postgres/server.ts'
import { whyMissing } from './packages.ts'

/** Installs the programs that many tests need. Otherwise the first of them would spend its time limit on that. */
export default function install(): void {
  for (const command of ['redis-server', 'chromium-headless-shell']) {
    const why = whyMissing(command)
    if (why !== undefined) console.warn(why)
  }
  const why = whyNoPostgres()
  if (why === undefined) return
  console.warn(why)
  if (!process.env['CI']) return
  // Vitest would report a thrown error as "No test files found", and lose its message.
  console.error(
    'With CI set, the tests need PostgreSQL. Install it, or unset CI to skip its tests.',
  )
  process.exit(1)
}
