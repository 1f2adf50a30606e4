import { unescape } from 'node:querystring'
import { REGISTER_PATH } from './scripts.ts'

const COMMENT = /<!--.*?-->/gs
/** Matches the `base` element with its address, and the comments and scripts in which such text is not an element. */
const BASE = /<!--.*?-->|<script\b.*?<\/script|<base\b[^>]*?\shref\s*=\s*["']?([^"'\s>]*)/gis
const SCRIPT_OR_STYLE =
  /<(?:script|link)\b[^>]*?\s(?:src|href)=["']?([^"'\s>?#]+\.(?:m?js|css))["'\s>?#]/gi
const OTHER_ORIGIN = /^([\w+.-]+:|[/\\]{2})/

export function isPage(path: string): boolean {
  return /\.html?$/i.test(path)
}

/**
 * Adds the script tag that installs the service worker. Its address is relative, so that it works behind a proxy. It
 * stands before any `base` element, which would change that address.
 * @param depth the number of folders in the page's address
 */
export function withRegisterTag(page: Buffer, depth: number, release: string): Buffer {
  const tag = `<script src="${'../'.repeat(depth)}${REGISTER_PATH}" data-release="${release}"></script>\n`
  // Latin-1 has one character for each byte.
  const at = baseIn(page.toString('latin1'))?.index ?? page.length
  return Buffer.concat([page.subarray(0, at), Buffer.from(tag), page.subarray(at)])
}

/** Returns the path of a script or style sheet that a page names, and that is not among the files. */
export function missingFileOf(
  page: string,
  files: ReadonlyMap<string, Buffer>,
): string | undefined {
  const text = files.get(page)!.toString().replace(COMMENT, '')
  const base = baseIn(text)
  for (const { 1: link = '', index } of text.matchAll(SCRIPT_OR_STYLE)) {
    const href = base !== undefined && base.index < index ? base[1]! : ''
    if (OTHER_ORIGIN.test(link) || OTHER_ORIGIN.test(href)) continue
    const path = unescape(new URL(link, new URL(href, `app:/${page}`)).pathname.slice(1))
    // An absolute base begins with the path prefix of a proxy, if there is one.
    const prefixes = href.startsWith('/') ? href.split('/').slice(1) : ['']
    if (!prefixes.some((_, length) => files.has(path.split('/').slice(length).join('/'))))
      return path
  }
  return undefined
}

function baseIn(text: string): RegExpExecArray | undefined {
  return [...text.matchAll(BASE)].find(([, href]) => href !== undefined)
}
