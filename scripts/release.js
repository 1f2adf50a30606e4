// Makes a release in release/: the packages, their notes from the changelog, and checksums. `npm run release`
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const FOLDER = 'release'

const { version } = JSON.parse(readFileSync('package.json', 'utf8'))
const notes = notesOf(version) ?? notesOf('Unreleased')
if (notes === undefined) fail(`CHANGELOG.md has no changes of ${version}`)
rmSync(FOLDER, { recursive: true, force: true })
mkdirSync(FOLDER)
// It builds before.
pack('.')
pack('./dist/client')
writeFileSync(join(FOLDER, 'NOTES.md'), notes)
const names = [`skerry-${version}.tgz`, `skerry-client-${version}.tgz`, 'NOTES.md']
const sums = names.map((name) => `${sha256(join(FOLDER, name))}  ${name}\n`)
writeFileSync(join(FOLDER, 'SHA256SUMS'), sums.join(''))
console.log([...names, 'SHA256SUMS'].map((name) => join(FOLDER, name)).join('\n'))

/** What the changelog says of a version; undefined if it does not name it. */
function notesOf(name) {
  const sections = readFileSync('CHANGELOG.md', 'utf8').split(/^(?=## )/m)
  const notes = sections.find((section) => section.startsWith(`## [${name}]`))
  // Pages of the manual lie elsewhere, seen from the notes.
  return notes?.replace(/\[([^\]]+)\]\((?!https?:)[^)]*\)/g, '$1')
}

function pack(source) {
  const args = ['pack', '--silent', '--pack-destination', FOLDER, source]
  const stdio = ['ignore', 'ignore', 'inherit']
  const { status } = spawnSync('npm', args, { stdio, shell: process.platform === 'win32' })
  if (status !== 0) fail(`the package of ${source} was not made`)
}

function sha256(file) {
  return createHash('sha256').update(readFileSync(file)).digest('hex')
}

function fail(why) {
  console.error(why)
  process.exit(1)
}
