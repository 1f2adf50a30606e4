import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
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
  expect(pod.keepFiles).toEqual(['**'])
  expect(pod.peers).toHaveLength(3)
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
  expect(read('docs/operate/deploy.md')).toContain('`http://skerry-clients:8800`')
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
