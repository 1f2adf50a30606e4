import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { resolveSettings } from '../../src/cli/settings.ts'
import { scratchDir } from '../cli/command.ts'
import { read, root } from './sources.ts'

/** The variables that a file sets, in the ways of a Dockerfile, a compose file and Kubernetes. */
function variables(path: string): Record<string, string> {
  const withDefaults = read(path).replace(/\$\{\w+:-(\w+)\}/g, '$1')
  const found = withDefaults.matchAll(/\b(SKERRY_\w+)(?:=|: |\n +value: )'?([^\s']+)/g)
  return Object.fromEntries(Array.from(found, ([, name = '', value = '']) => [name, value]))
}

test('containers are started with options that exist, and listen with tokens only', () => {
  const image = variables('deploy/Dockerfile')
  expect(resolveSettings({}, image)).toEqual({ host: '0.0.0.0', data: '/data' })
  const tokenFile = '/etc/skerry/tokens.json'
  const compose = resolveSettings({}, { ...image, ...variables('deploy/compose.yaml') })
  expect(compose).toMatchObject({ id: 'office', tokenFile })
  const shared = resolveSettings({}, { ...image, ...variables('deploy/compose.postgres.yaml') })
  expect(shared).toMatchObject({
    data: '/data',
    postgres: 'postgres://skerry@database/skerry?sslmode=disable',
    tokenFile,
  })
  const pods = { ...image, ...variables('deploy/kubernetes.yaml'), SKERRY_ID: 'skerry-1' }
  const pod = resolveSettings({}, { ...pods, SKERRY_ADVERTISE: 'skerry-1.skerry:8800' })
  expect(pod).toMatchObject({ tokenFile, secretFile: '/etc/skerry/secret' })
  expect(pod.peers).toHaveLength(3)
})

test.each(['compose.yaml', 'compose.postgres.yaml', 'kubernetes.yaml'])(
  '%s schedules backups into a volume',
  (name) => {
    const { SKERRY_BACKUP_DIR: dir } = variables(`deploy/${name}`)
    expect(dir).toBe('/backup')
    expect(read(`deploy/${name}`)).toMatch(/(\}:|mountPath: )\/backup\b/)
  },
)

test('the unit schedules backups where it lets the node write', () => {
  const unit = read('deploy/skerry.service')
  const [, dir] = /^ExecStart=.* --backup-dir (\S+)/m.exec(unit)!
  expect(unit).toContain(`\nReadWritePaths=-${dir}\n`)
})

test('clients in Kubernetes reach nodes that are ready, and nodes find each other before', () => {
  const services = read('deploy/kubernetes.yaml')
    .split('---')
    .filter((part) => part.includes('kind: Service\n'))
  const early = (name: string) =>
    services
      .find((part) => part.includes(`\n  name: ${name}\n`))
      ?.includes('publishNotReadyAddresses: true')
  expect(early('skerry-clients')).toBe(false)
  expect(early('skerry')).toBe(true)
  expect(read('docs/operate/fleet-deploy.md')).toContain('`http://skerry-clients:8800`')
})

test('the printed commands install this version, and CI runs them', () => {
  const { version } = JSON.parse(read('package.json')) as { version: string }
  for (const path of ['README.md', 'docs/operate/deploy.md']) {
    const named = [...read(path).matchAll(/skerry-(\d+\.\d+\.\d+)\.tgz/g)].map(([, each]) => each)
    expect(new Set(named)).toEqual(new Set([version]))
  }
  const [, install = ''] = read('docs/operate/deploy.md').split(/^## Install$|^## systemd$/m)
  expect(install).toContain('```bash\nnpm run release\n')
  expect(read('.ci/smoke')).toContain('/^## Install$/,/^## systemd$/p')
})

test('a package is not made without its code', async (context) => {
  if (!existsSync(join(root, '.git'))) return context.skip('this is no clone')
  const clone = scratchDir()
  const inClone = (command: string, ...args: string[]) =>
    spawnSync(command, args, { cwd: clone, encoding: 'utf8' })
  expect(inClone('git', 'clone', '--quiet', '--shared', root, '.').status).toBe(0)
  const packed = inClone('npm', 'pack')
  expect(packed.status).not.toBe(0)
  expect(packed.stderr).toContain('run npm ci first')
  expect(readdirSync(clone).filter((name) => name.endsWith('.tgz'))).toEqual([])
})

test('the package has the tracked deployment files, manual and starters, and no file added beside them', (context) => {
  if (!existsSync(join(root, '.git'))) return context.skip('this is no clone')
  const tracked = execFileSync('git', ['ls-files', 'deploy', 'docs', 'starters'], { cwd: root })
    .toString()
    .trim()
    .split('\n')
  const added = [...new Set(tracked.map(dirname))].flatMap((folder) =>
    ['.env', 'tls.key', 'tokens.json', 'compose.override.yaml', 'data/secret'].map(
      (name) => `${folder}/${name}`,
    ),
  )
  const cwd = scratchDir()
  for (const path of [...tracked, ...added]) {
    mkdirSync(dirname(join(cwd, path)), { recursive: true })
    writeFileSync(join(cwd, path), '{}')
  }
  const { name, version, files } = JSON.parse(read('package.json')) as Record<string, unknown>
  writeFileSync(join(cwd, 'package.json'), JSON.stringify({ name, version, files }))
  const report = execFileSync('npm', ['pack', '--dry-run', '--json'], { cwd }).toString()
  const [packed] = JSON.parse(report) as [{ files: { path: string }[] }]
  expect(packed.files.map(({ path }) => path).sort()).toEqual([...tracked, 'package.json'].sort())
})

test.each([
  [200, 0],
  [503, 1],
])(
  "the image's health check bypasses the proxy, and turns %i into exit code %i",
  async (status, code) => {
    // The server is its own proxy too, and gets absolute addresses in that role.
    const server = createServer(({ url }, answer) =>
      answer.writeHead(url === '/healthz' ? status : 502).end(),
    )
    await once(server.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => void server.close())
    const { port } = server.address() as AddressInfo
    const [, command] = /^HEALTHCHECK .* CMD (.*)/m.exec(read('deploy/Dockerfile'))!
    const [, ...args] = JSON.parse(command!.replace('8800', `${port}`)) as string[]
    const env = { NODE_USE_ENV_PROXY: '1', HTTP_PROXY: `http://127.0.0.1:${port}` }
    expect(await once(spawn(process.execPath, args, { env }), 'close')).toEqual([code, null])
  },
)

test('alerts and dashboard ask for metrics and labels that exist', () => {
  const labels = new Map(
    Array.from(
      read('docs/reference/metrics.md').matchAll(/^\| `(skerry_\w+)` +\| \w+ +\|([^|]*)/gm),
      (row) => [row[1], Array.from(row[2]?.matchAll(/`(\w+)`/g) ?? [], ([, label]) => label)],
    ),
  )
  const unknown: string[] = []
  const asked = new Set<string>()
  for (const path of ['deploy/alerts.yaml', 'deploy/grafana.json']) {
    const text = read(path).replaceAll('\\"', '"')
    for (const [, metric = '', chosen = ''] of text.matchAll(
      /\b(skerry_[a-z_]+)(?:\{([^}]*)\})?/g,
    )) {
      const name = metric.replace(/_bucket$/, '')
      asked.add(name)
      const known = ['job', 'instance', ...(labels.get(name) ?? [])]
      const wrong = Array.from(chosen.matchAll(/(\w+)=/g), ([, label = '']) => label)
      if (!labels.has(name) || wrong.some((label) => !known.includes(label)))
        unknown.push(`${path}: ${metric}{${chosen}}`)
    }
  }
  expect(unknown).toEqual([])
  expect(asked).toContain('skerry_disk_writable')
})
