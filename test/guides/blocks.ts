import { filesBelow, read } from '../repo/sources.ts'
import { FILE, GUIDES } from './guide.ts'

/** A block of code in the manual. */
export interface Block {
  readonly page: string
  /** The page and the heading above the block. */
  readonly place: string
  readonly language: string
  readonly code: string
  /** The name under which the reader saves it, if any. */
  readonly file: string | undefined
}

export const PAGES = ['README.md', 'SECURITY.md', 'CHANGELOG.md', ...filesBelow('docs')].filter(
  (path) => path.endsWith('.md'),
)

export const blocks = PAGES.flatMap((page) => {
  const text = read(page)
  const files = new Map(Array.from(text.matchAll(FILE), ([, name, code]) => [code, name]))
  const parts = text.matchAll(/^#+ ([^\n]+)|^ *```(\w*)\n(.*?)^ *```$/gms)
  const found: Block[] = []
  let place = page
  for (const [, heading, language = '', code = ''] of parts) {
    if (heading) place = `${page}: ${heading}`
    else found.push({ page, place, language, code, file: files.get(code) })
  }
  return found
})

/** Blocks that need a scene of their own: the page, a text in the block, and the test that takes it from there. */
export const RUN_ELSEWHERE = [
  ['README.md', 'npm ci && npm test', '.ci/run'],
  ['README.md', 'npm install ./skerry-', '.ci/smoke'],
  ['docs/start.md', '--add-role', 'test/starters/board.long.test.ts'],
  ['docs/start.md', 'owner', 'test/starters/board.long.test.ts'],
  ['docs/operate/deploy.md', 'npm run release', '.ci/smoke'],
  ['docs/operate/production.md', '', 'test/starters/production.ts'],
  ['docs/reference/guests.md', 'onLinkAccount', 'test/features/accounts/browser.long.test.ts'],
  ['docs/reference/guests.md', 'followGuest', 'test/features/accounts/browser.long.test.ts'],
  ['docs/guides/vite-sign-up.md', '', 'test/guides/vite.long.test.ts'],
  ['docs/reference/identity-providers.md', 'startingOffline', 'test/guides/providers.test.ts'],
  ['docs/guides/business.md', 'examples/rental', 'test/guides/rental.long.test.ts'],
  ['docs/coming-from/alldata.md', 'AlldataServer', 'test/guides/coming-from.long.test.ts'],
  ['docs/coming-from/pantheon.md', 'createCluster', 'test/guides/coming-from.long.test.ts'],
  ['docs/coming-from/pivot.md', 'createServer', 'test/guides/coming-from.long.test.ts'],
  ['docs/features/postgres.md', 'SELECT store', 'test/features/postgres/moving.long.test.ts'],
  ['docs/features/postgres.md', '--postgres-replace', 'test/features/postgres/moving.long.test.ts'],
  ['docs/features/postgres.md', '--data ./office', 'test/features/postgres/moving.long.test.ts'],
  ['docs/features/postgres.md', '/mnt/archive', 'test/features/postgres/archive.long.test.ts'],
  ['docs/features/redis.md', 'ACL SETUSER', 'test/cluster/redis/connection.long.test.ts'],
  ['docs/sync.md', 'skerry withheld', 'test/cli/fleet.long.test.ts'],
  [
    'docs/operate/backup.md',
    'recover --devices',
    'test/server/devices/recovery/recovery.long.test.ts',
  ],
  ['docs/operate/fleet-restore.md', 'recover --from', 'test/cli/recover.test.ts'],
  ['docs/operate/backup.md', '--backup-to', 'test/features/backup/s3.long.test.ts'],
  ['docs/operate/backup.md', '--encrypt-to', 'test/cli/age.long.test.ts'],
  ['docs/operate/fleet.md', 'skerry leader', 'test/server/operator/move.long.test.ts'],
  ['docs/operate/regions.md', 'CREATE USER', 'test/features/postgres/deployment.soak.test.ts'],
  ['docs/operate/proxies.md', '/state/', 'test/server/proxy.test.ts'],
  ['docs/users.md', 'client.signIn', 'test/features/users/client.test.ts'],
  ['docs/operate/shops.md', '--config', 'test/guides/shops.long.test.ts'],
  ['docs/operate/shops.md', 'skerry enroll', 'test/guides/shops.long.test.ts'],
  ['docs/operate/node-tokens.md', '--config website.json', 'test/repo/shops.test.ts'],
] as const

/** Blocks that no test runs as printed, and why. Their `skerry` commands are parsed all the same. */
export const NOT_RUN = [
  ['README.md', 'npm run demo', 'installs packages; test/cli/demo.long.test.ts runs the demo'],
  ['docs/performance.md', 'npm run bench', 'measures for minutes'],
  ['docs/start.md', 'npm init', 'installs packages; .ci/smoke takes the same steps'],
  ['docs/start.md', 'new board', 'installs packages; .ci/smoke takes the same steps'],
  ['docs/guides/chat.md', 'new chat', 'installs packages; .ci/smoke takes the same steps'],
  [
    'docs/guides/till.md',
    'new till',
    'installs packages; test/starters/till.long.test.ts starts the till',
  ],
  [
    'docs/guides/till.md',
    'skerry person',
    'asks for a password; test/starters/till.long.test.ts adds one',
  ],
  ['docs/guides/vite.md', '', 'needs Vite; docs/reference/platforms.md says how it was tried'],
  ['docs/guides/nextjs.md', '', 'needs Next.js; the same'],
  ['docs/guides/expo.md', '', 'needs Expo and a phone; the same'],
  ['docs/operate/deploy.md', 'systemctl', 'needs root and systemd'],
  ['docs/operate/deploy.md', 'docker compose', 'needs a Docker engine'],
  ['docs/operate/production.md', 'docker compose', 'needs a Docker engine'],
  ['docs/operate/fleet-deploy.md', 'kubectl', 'needs Kubernetes'],
] as const

export function isNamed({ page, code }: Block, [where, text]: readonly [string, string, string]) {
  return page === where && code.includes(text)
}

type Kind = 'listed' | 'guide' | 'snippet' | 'shell' | 'configuration' | 'json' | 'output'

/** Tells which test takes a block; undefined if none does. */
export function kindOf(block: Block): Kind | undefined {
  const { page, language, code, file } = block
  if ([...RUN_ELSEWHERE, ...NOT_RUN].some((row) => isNamed(block, row))) return 'listed'
  if (language === 'json') return 'json'
  if (language === 'text') return /^(\$|skerry|curl|node|npm) /m.test(code) ? undefined : 'output'
  const isGuide = page === 'README.md' || GUIDES.includes(page)
  if (file !== undefined) return isGuide && isUsed(page, file) ? 'guide' : undefined
  if (language === 'bash') return /^npm /m.test(code) ? undefined : isGuide ? 'guide' : 'shell'
  if (/^[jt]sx?$/.test(language)) return 'snippet'
  return ['yaml', 'caddyfile'].includes(language) ? 'configuration' : undefined
}

/** The README's test runs each of its files. In other guides, a command must name the file, or another import it. */
function isUsed(page: string, file: string): boolean {
  const own = blocks.filter((block) => block.page === page)
  const uses = ({ language, code }: Block) =>
    code.includes(language === 'bash' ? file : `from './${file}'`)
  return page === 'README.md' || own.some(uses)
}

export const blocksOf = (kind: Kind | undefined): Block[] =>
  blocks.filter((block) => kindOf(block) === kind)
