import { hash } from 'node:crypto'
import { unescape } from 'node:querystring'
import { Asset } from './asset.ts'
import { REGISTER_PATH, REGISTER_SCRIPT, WORKER_PATH, workerScript } from './scripts.ts'

/** One version of a web app: its files, and the service worker that caches them in browsers. */
export interface Release {
  /** A hash of the files. Nodes that serve the same files have the same version. */
  readonly version: string
  readonly assets: ReadonlyMap<string, Asset>
  /** An error message if a file of the app is missing. Browsers then keep the previous release of the app. */
  readonly problem: string | undefined
}

/** Builds a release from the contents of the app's files, which must be sorted by path. */
export function releaseOf(files: ReadonlyMap<string, Buffer>): Release {
  const version = digestOf([...files].map(([path, bytes]) => [path, hash('sha256', bytes)]))
  // Includes the register script, since a newer node may serve another one with the same files.
  const cache = digestOf([version, REGISTER_SCRIPT])
  const assets = new Map<string, Asset>()
  const add = (path: string, bytes: Buffer) => assets.set(path, new Asset(path, bytes))
  for (const [path, bytes] of files) {
    add(path, isPage(path) ? Buffer.concat([bytes, registerTag(path, cache)]) : bytes)
  }
  add(REGISTER_PATH, Buffer.from(REGISTER_SCRIPT))
  const problem = problemOf(files)
  if (problem === undefined) {
    const hashes = [...assets].map(([path, asset]) => [path, asset.hash] as const)
    add(WORKER_PATH, Buffer.from(workerScript(cache, hashes)))
  }
  return { version, assets, problem }
}

function digestOf(value: unknown): string {
  return hash('sha256', JSON.stringify(value)).slice(0, 12)
}

function isPage(path: string): boolean {
  return path.endsWith('.html')
}

/** Makes the script tag that installs the service worker. Its URL is relative, so that it works behind a proxy. */
function registerTag(page: string, cache: string): Buffer {
  const root = '../'.repeat(page.split('/').length - 1)
  return Buffer.from(`<script src="${root}${REGISTER_PATH}" data-release="${cache}"></script>\n`)
}

const COMMENT = /<!--.*?-->/gs
const SCRIPT_OR_STYLE =
  /<(?:script|link)\b[^>]*?\s(?:src|href)=["']?([^"'\s>?#]+\.(?:m?js|css))["'\s>?#]/gi

/** Detects the usual sign of a half-copied folder: a page whose script or style sheet is missing. */
function problemOf(files: ReadonlyMap<string, Buffer>): string | undefined {
  if (!files.has('index.html')) return 'index.html is missing'
  for (const [page, bytes] of files) {
    if (!isPage(page)) continue
    for (const [, link = ''] of bytes.toString().replace(COMMENT, '').matchAll(SCRIPT_OR_STYLE)) {
      if (/^(\w+:|\/\/)/.test(link)) continue
      const path = unescape(new URL(link, `app:/${page}`).pathname.slice(1))
      if (!files.has(path)) return `${page} needs ${path}, which is missing`
    }
  }
  return undefined
}
