// Copies the manual, and each file that it links to, into `.pages`, where VitePress reads them. They keep their paths,
// so the links that work in the repository work on the site.
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'

const REPOSITORY = join(import.meta.dirname, '..')
const PAGES = join(import.meta.dirname, '.pages')

/** A fenced block or a code span, which has no links, or else a link with the path of its target. */
const LINK = /^ *```.*?^ *```$|`[^`\n]*`|\]\((?![a-z]+:)([^)#\s]+)/gms

const found = new Set(['docs/README.md'])

rmSync(PAGES, { recursive: true, force: true })
cpSync(join(import.meta.dirname, 'index.md'), join(PAGES, 'index.md'))
cpSync(join(REPOSITORY, 'src/dashboard/icon.svg'), join(PAGES, 'public/icon.svg'))
for (const path of found) {
  const source = join(REPOSITORY, path)
  if (isImage(path)) cpSync(source, join(PAGES, path))
  else if (path.endsWith('.md')) write(path, withLinksFollowed(path, readFileSync(source, 'utf8')))
  else write(`${path}.md`, listingOf(path, readFileSync(source, 'utf8')))
}

function isImage(path) {
  return path.endsWith('.png')
}

/** Adds the targets of a page's links to `found`, and points those to source files at their listings. */
function withLinksFollowed(path, markdown) {
  return markdown.replace(LINK, (text, target) => {
    if (target === undefined) return text
    found.add(posix.join(posix.dirname(path), target))
    return target.endsWith('.md') || isImage(target) ? text : `${text}.md`
  })
}

/** Makes a page that shows a source file. A browser would download it otherwise. */
function listingOf(path, text) {
  const language = /\.(tsx?|json|ya?ml)$/.exec(path)?.[1] ?? 'text'
  const fence = '`````'
  return `---\nsearch: false\n---\n\n# ${path}\n\n${fence}${language}\n${text}${fence}\n`
}

function write(path, text) {
  mkdirSync(dirname(join(PAGES, path)), { recursive: true })
  writeFileSync(join(PAGES, path), text)
}
