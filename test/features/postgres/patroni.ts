import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { whyMissing } from '../../packages.ts'
import { whyNoPostgres } from './server.ts'

/** The program of each Debian package. */
const PROGRAMS = { patroni: 'patroni', 'etcd-server': 'etcd', haproxy: 'haproxy' }

/** Finds a program on PATH, or where Debian keeps those for root. Empty if there is none. */
export function programOf(name: string): string {
  const folders = [...(process.env['PATH'] ?? '').split(delimiter), '/usr/sbin']
  return folders.map((folder) => join(folder, name)).find((path) => existsSync(path)) ?? ''
}

/** Why the test of `deploy/office` must be skipped; undefined if it need not. */
export function whyNoPatroni(): string | undefined {
  let why = whyNoPostgres()
  for (const [name, program] of Object.entries(PROGRAMS)) {
    const wasThere = programOf(program) !== ''
    why ??= whyMissing(name, () => programOf(program))
    // Debian would run each as a service from the next boot on.
    if (!why && !wasThere)
      spawnSync('systemctl', ['disable', '--now', program], { stdio: 'ignore' })
  }
  return why
}
