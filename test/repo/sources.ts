import { readFileSync, readdirSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join, normalize, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import type TypeScript from 'typescript'

/** The root of the repository. */
export const root = fileURLToPath(new URL('../..', import.meta.url))

const generated = new Set(['node_modules', 'dist', 'coverage', '.pages'])

/** Every file below `folder` (from the root, with `/`), generated ones left out, sorted. */
export function filesBelow(folder: string): string[] {
  const found: string[] = []
  for (const entry of readdirSync(join(root, folder), { withFileTypes: true })) {
    const path = folder === '.' ? entry.name : `${folder}/${entry.name}`
    if (entry.isFile()) found.push(path)
    else if (entry.isDirectory() && !generated.has(entry.name)) found.push(...filesBelow(path))
  }
  return found.sort()
}

/** The TypeScript files of the repository's own code. */
export function sources(): string[] {
  return filesBelow('.').filter((path) =>
    /^(src|test|bench|examples)\/.*(?<!\.d)\.tsx?$/.test(path),
  )
}

/** The text of a file, by its path from the root. */
export function read(path: string): string {
  return readFileSync(join(root, path), 'utf8')
}

/** The parts of `package.json` that tests look at. */
export interface PackageFile {
  bin: Record<string, string>
  exports: Record<string, string | { types: string; default: string }>
  engines: Record<string, string>
  scripts: Record<string, string>
  dependencies: Record<string, string>
  optionalDependencies: Record<string, string>
  devDependencies: Record<string, string>
  /** What an application brings along if it uses the door that needs it. */
  peerDependencies: Record<string, string>
}

export function packageFile(): PackageFile {
  return JSON.parse(read('package.json')) as PackageFile
}

let typescript: typeof TypeScript | undefined

/** Loads TypeScript at first use, since most users of this file only read texts. An `import` would also scan its 9 MB. */
export function compiler(): typeof TypeScript {
  return (typescript ??= createRequire(import.meta.url)('typescript') as typeof TypeScript)
}

/** What one file imports, for its values or only for its types, statically or on demand. */
export interface Imports {
  /** Files of the repository, by path from the root. */
  files: string[]
  /** Packages and `node:` modules, as written. */
  packages: string[]
}

let graph: Map<string, Imports> | undefined

/** The imports of every source file, by its path. */
export function importGraph(): Map<string, Imports> {
  return (graph ??= new Map(sources().map((path) => [path, importsOf(path)])))
}

function importsOf(path: string): Imports {
  return sorted(path, moduleNames(path))
}

function sorted(path: string, names: readonly string[]): Imports {
  const relatives = names.filter((name) => name.startsWith('.'))
  return {
    files: relatives.map((name) => fromRoot(join(dirname(path), name))),
    packages: names.filter((name) => !name.startsWith('.')),
  }
}

/**
 * The imports that are carried out as soon as the file is loaded: neither those of types nor those on demand,
 * `import(…)`.
 */
export function loadedWith(path: string): Imports {
  if (!loaded.has(path)) {
    loaded.set(path, sorted(path, parsed(path).statements.flatMap(loadedName)))
  }
  return loaded.get(path)!
}

const loaded = new Map<string, Imports>()

function loadedName(node: TypeScript.Statement): string[] {
  const ts = compiler()
  if (!ts.isImportDeclaration(node) && !ts.isExportDeclaration(node)) return []
  const { moduleSpecifier: name } = node
  const typesOnly = ts.isImportDeclaration(node)
    ? node.importClause?.phaseModifier === ts.SyntaxKind.TypeKeyword
    : node.isTypeOnly
  return name === undefined || typesOnly || !ts.isStringLiteral(name) ? [] : [name.text]
}

/** What a file names in `import … from`, `export … from`, `import(…)` and `import('…').Type`. */
function moduleNames(path: string): string[] {
  const ts = compiler()
  const names: string[] = []
  const visit = (node: TypeScript.Node): void => {
    const name = moduleNameOf(node)
    if (name && ts.isStringLiteralLike(name)) names.push(name.text)
    ts.forEachChild(node, visit)
  }
  visit(parsed(path))
  return names
}

function moduleNameOf(node: TypeScript.Node): TypeScript.Node | undefined {
  const ts = compiler()
  if (ts.isImportDeclaration(node) || ts.isExportDeclaration(node)) return node.moduleSpecifier
  if (ts.isImportTypeNode(node) && ts.isLiteralTypeNode(node.argument)) return node.argument.literal
  const called = ts.isCallExpression(node) && node.expression.kind === ts.SyntaxKind.ImportKeyword
  return called ? node.arguments[0] : undefined
}

/** A keyword of imports, up to the end of the next quoted text, which may be the name of a module. */
const UP_TO_A_NAME = /(?:\bimport\b[^'"`]*|\bfrom\s*)['"`][^'"`\n]*/g

/** Parses a file as far as it may have imports. Most files have them at their top, so this saves most of the work. */
function parsed(path: string): TypeScript.SourceFile {
  const ts = compiler()
  const text = read(path)
  const last = [...text.matchAll(UP_TO_A_NAME)].at(-1)
  const end = last === undefined ? 0 : last.index + last[0].length + "')".length
  return ts.createSourceFile(path, text.slice(0, end), {
    languageVersion: ts.ScriptTarget.ESNext,
    jsDocParsingMode: ts.JSDocParsingMode.ParseNone,
  })
}

function fromRoot(path: string): string {
  return relative('.', normalize(path)).split(sep).join('/')
}
