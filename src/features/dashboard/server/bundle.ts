import { createHash } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { extname } from 'node:path'
import type { FastifyInstance, FastifyReply } from 'fastify'
import { skerryError } from '../../../core/errors.ts'
import { sendText } from '../../../server/rest/compression.ts'
import { conditionOf } from '../../../server/rest/conditions.ts'

/** The URL prefix of the dashboard's assets. */
const PARTS_PATH = '/_skerry/dashboard'

const PAGE_FILE = 'index.html'

// Only these are served, since a bundled program may find an unrelated folder in place of the built dashboard.
const MAIN_FILES = ['main.js', 'main.css', 'icon.svg']
const CHUNK = /^[a-z-]+-[A-Z\d]{8}\.js$/

const TYPES: Readonly<Record<string, string>> = {
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
}

/** The Content Security Policy: own assets only, connections to this node only, no framing. */
const POLICY = [
  "default-src 'none'",
  ...["script-src 'self'", "style-src 'self'", "img-src 'self' blob: data:", "connect-src 'self'"],
  ...["base-uri 'none'", "form-action 'none'", "frame-ancestors 'none'"],
  ...["require-trusted-types-for 'script'", "trusted-types 'none'"],
].join('; ')

const HEADERS: Readonly<Record<string, string>> = {
  'content-security-policy': POLICY,
  'x-content-type-options': 'nosniff',
  'x-frame-options': 'DENY',
  'referrer-policy': 'no-referrer',
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  // An upgraded node has a new page, so browsers must revalidate.
  'cache-control': 'no-cache',
}

interface Part {
  readonly type: string
  readonly text: string
  readonly version: string
}

/** The built page, script and style of the dashboard. They are small, and so are kept in memory. */
export class Dashboard {
  readonly #page: string
  readonly #files: ReadonlyMap<string, Buffer>
  /** Decoded and hashed at the first request, which most nodes never get. */
  readonly #parts = new Map<string, Part>()

  constructor(page: string, files: ReadonlyMap<string, Buffer>) {
    this.#page = page
    this.#files = files
  }

  /**
   * Loads the dashboard's built files. Returns undefined if they are missing, as when the node runs from its sources.
   */
  static built(bundle: URL): Dashboard | undefined {
    const read = (file: string): Buffer => readFileSync(new URL(file, bundle))
    try {
      const names = [...MAIN_FILES, ...readdirSync(bundle).filter((file) => CHUNK.test(file))]
      const files = new Map(names.map((file) => [file, read(file)]))
      return new Dashboard(read(PAGE_FILE).toString(), files)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
      throw error
    }
  }

  /**
   * Answers with the page. Its links are relative, so that it works behind a proxy with a path prefix.
   * @param root the relative URL from the page to the node's root
   */
  sendPage(reply: FastifyReply, root = ''): FastifyReply {
    const page = this.#page.replace(/ (?:href|src)="/g, `$&${root}`)
    return reply.headers(HEADERS).type('text/html; charset=utf-8').send(page)
  }

  /**
   * Returns an asset of the built dashboard by file name.
   * @throws SKERRY_NOT_FOUND
   */
  part(file: string): Part {
    const bytes = this.#files.get(file)
    if (bytes === undefined) throw skerryError('NOT_FOUND', file)
    return this.#parts.getOrInsertComputed(file, () =>
      part(TYPES[extname(file)]!, bytes.toString()),
    )
  }
}

/** Serves the page's assets at `/_skerry/dashboard/{file}`, and the page itself without a file. No token is needed. */
export function dashboardRoutes(dashboard: Dashboard | undefined) {
  return async function parts(app: FastifyInstance): Promise<void> {
    // The script shows the password form at this path.
    app.get('/_skerry/password', { config: { access: 'nothing' } }, async (_request, reply) => {
      if (dashboard === undefined) throw skerryError('NOT_FOUND', '_skerry/password')
      return dashboard.sendPage(reply, '../')
    })
    app.get<{ Params: { file: string } }>(
      `${PARTS_PATH}/:file`,
      { config: { access: 'nothing' } },
      async ({ params: { file }, headers }, reply) => {
        if (dashboard === undefined) throw skerryError('NOT_FOUND', file)
        if (file === '') return dashboard.sendPage(reply, '../../')
        const { type, text, version } = dashboard.part(file)
        void reply.headers(HEADERS).header('etag', `W/"${version}"`)
        const known = conditionOf(headers)?.ifNoneMatch
        if (known === '*' || known?.includes(version)) return reply.code(304).send()
        return sendText(reply.type(type), text)
      },
    )
  }
}

function part(type: string, text: string): Part {
  return { type, text, version: createHash('sha256').update(text).digest('base64url').slice(0, 27) }
}
