import { dirname, posix } from 'node:path'
import { expect, test } from 'vitest'
import { filesBelow, read } from './sources.ts'

interface Page {
  /** Targets of its links to other places of the repository, resolved: `docs/reference/rest.md#patches`. */
  readonly links: readonly string[]
  readonly anchors: ReadonlySet<string>
}

const pages = new Map(
  filesBelow('.')
    // The site's start page has the links of its place there, and its build checks them.
    .filter((path) => path.endsWith('.md') && path !== 'site/index.md')
    .map((path) => [path, pageOf(path, read(path))]),
)

function pageOf(path: string, markdown: string): Page {
  const prose = markdown
    .replaceAll(/^```.*?^```$/gms, '')
    .replaceAll(/`[^`\n]*`/g, (code) => code.replaceAll(/[[\]()]/g, ''))
  const targets = Array.from(prose.matchAll(/\]\(([^)\s]+)\)/g), ([, target = '']) => target)
  const inside = targets.filter((target) => !/^[a-z]+:/.test(target))
  return { links: inside.map((target) => resolved(path, target)), anchors: anchorsOf(prose) }
}

function resolved(path: string, target: string): string {
  return target.startsWith('#') ? `${path}${target}` : posix.join(dirname(path), target)
}

/** Anchors as GitHub and GitLab make them of headings. */
function anchorsOf(prose: string): Set<string> {
  const headings = prose.matchAll(/^#+ (.+)$/gm)
  const anchors = Array.from(headings, ([, heading = '']) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N}\s_-]/gu, '')
      .replaceAll(/\s/g, '-'),
  )
  return new Set(anchors)
}

test('each link of a document leads to a file, and to a heading that is there', () => {
  const files = new Set(filesBelow('.'))
  const dead: string[] = []
  for (const [path, { links }] of pages) {
    for (const link of links) {
      const [file = '', anchor] = link.split('#')
      const page = pages.get(file)
      const isThere = files.has(file) && (!anchor || !page || page.anchors.has(anchor))
      if (!isThere) dead.push(`${path}: ${link}`)
    }
  }
  expect(dead).toEqual([])
})

test('the package holds each file that one of its documents links to', () => {
  const { files } = JSON.parse(read('package.json')) as { files: string[] }
  const packed = [
    'README.md',
    'LICENSE',
    'package.json',
    ...files.map((path) => path.split('/')[0]!),
  ]
  const isPacked = (path: string) => packed.includes(path.split(/[/#]/)[0]!)
  const links = [...pages].flatMap(([path, page]) => (isPacked(path) ? page.links : []))
  expect(links.filter((link) => !isPacked(link))).toEqual([])
})

test('each source that a document names is there', () => {
  const files = filesBelow('.')
  const gone: string[] = []
  for (const path of pages.keys()) {
    for (const [, name = ''] of read(path).matchAll(/`((?:[\w.-]+\/)+[\w.-]+\.(?:tsx?|md))`/g)) {
      if (name.startsWith('vendor/')) continue
      if (!files.includes(name) && !files.includes(`src/${name}`)) gone.push(`${path}: ${name}`)
    }
  }
  expect(gone).toEqual([])
})

test("the README leads to the index, which lists each page once for the site's sidebar", () => {
  expect(pages.get('README.md')!.links).toContain('docs/README.md')
  const items = read('docs/README.md').matchAll(/^- \[.+?\]\((?!\.\.)(.+?)\)/gm)
  const listed = Array.from(items, ([, target]) => `docs/${target}`)
  const manual = [...pages.keys()].filter((path) => path.startsWith('docs/'))
  expect(manual.length).toBeGreaterThan(20)
  expect(['docs/README.md', ...listed].sort()).toEqual(manual.sort())
})

test('each guarantee has a limit, and names a test', () => {
  const guarantees = read('docs/guarantees.md').match(/^\d+\. .*/gm) ?? []
  expect(guarantees.length).toBeGreaterThan(9)
  // At least one of them is in `npm test`.
  for (const text of guarantees)
    expect(text).toMatch(/\.\*\* .+\. Tests?: .*(?<!\.long|\.soak)\.test\.ts`/)
})

test('each page that code, deployment or a starter names is there', () => {
  const files = ['src', 'deploy', 'starters'].flatMap((dir) => filesBelow(dir))
  const named = files.flatMap((path) => read(path).match(/\bdocs\/[\w/-]+\.md/g) ?? [])
  expect(named.length).toBeGreaterThan(10)
  expect(named.filter((path) => !pages.has(path))).toEqual([])
})
