import { readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type TS from 'typescript'
import { compiler } from '../repo/sources.ts'

// Puts the declarations of a release and today's into one program, in a form in which the compiler can compare them.

const ts = compiler()
const { factory } = ts

/** The text of each declaration file, by its path below `dist/src`. */
export type Declarations = ReadonlyMap<string, string>

/** Neither folder exists. They lie in the project, so that their imports find its dependencies. */
export const [RELEASED, CURRENT] = [resolve('dist/released'), resolve('dist/current')]

/** The prefix of a generated function whose two parameters have a released type and today's. */
export const PAIR = 'Pair_'

/** The prefix of a released type whose own name stands for today's. */
export const ORIGINAL = 'Released_'

/** Keeps its released form. Its help texts may change, so only the options that derive from it are compared. */
export const OPTION_TABLE = 'OptionTable'

export function declarationsIn(folder: string): Map<string, string> {
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  return new Map(
    files
      .filter((file) => file.endsWith('.d.ts'))
      .map((file) => [file, readFileSync(join(folder, file), 'utf8')]),
  )
}

export function entryPointsOf(declarations: Declarations): string[] {
  return [...declarations.keys()].filter((file) => !file.includes('/'))
}

export function programOf(released: Declarations, current: Declarations): TS.Program {
  const places = placesOfNames(current)
  const texts = new Map<string, () => string>()
  for (const [file, text] of current) texts.set(join(CURRENT, file), () => comparable(text))
  for (const [file, text] of released) {
    const placeOf = (name: string) => {
      const files = places.get(name) ?? []
      return files.includes(file) ? file : files.length === 1 ? files[0] : undefined
    }
    texts.set(join(RELEASED, file), () => withCurrentReferences(comparable(text), placeOf))
  }
  const options = {
    strict: true,
    types: ['node'],
    target: ts.ScriptTarget.ESNext,
    module: ts.ModuleKind.Preserve,
  }
  const host = Object.assign(ts.createCompilerHost(options, true), {
    jsDocParsingMode: ts.JSDocParsingMode.ParseNone,
    directoryExists: undefined,
    fileExists: (path: string) => texts.has(path) || ts.sys.fileExists(path),
    readFile: (path: string) => texts.get(path)?.() ?? ts.sys.readFile(path),
  })
  const roots = entryPointsOf(released).flatMap((file) => [
    join(RELEASED, file),
    join(CURRENT, file),
  ])
  return ts.createProgram(roots, options, host)
}

/** Finds the files that declare each name, or export it as an alias. */
function placesOfNames(declarations: Declarations): Map<string, string[]> {
  const places = new Map<string, string[]>()
  for (const [file, text] of declarations) {
    const declared = text.matchAll(
      /^(?:export |declare |abstract )*(?:class|interface|type|const) (\w+)/gm,
    )
    const aliases = (text.match(/^export (type )?\{[^}]*/gm) ?? []).join().matchAll(/ as (\w+)/g)
    for (const name of new Set([...declared, ...aliases].map((match) => match[1]!)))
      places.set(name, [...(places.get(name) ?? []), file])
  }
  return places
}

/**
 * Lets the name of each released type stand for today's type. So each is compared once, by itself: a new method of a
 * class is no change of all that mention the class.
 */
function withCurrentReferences(text: string, placeOf: (name: string) => string | undefined) {
  const added = new Set<string>()
  const statements = parsed(text).statements.map((statement) => {
    const isType =
      ts.isClassDeclaration(statement) ||
      ts.isInterfaceDeclaration(statement) ||
      ts.isTypeAliasDeclaration(statement)
    const source = statement.getText()
    if (/^declare module ['"]\./.test(source))
      return source.replace(/(?<=interface )\w+/g, (name) =>
        name === OPTION_TABLE ? name : ORIGINAL + name,
      )
    const name = isType ? statement.name!.text : /const (\w+): unique symbol/.exec(source)?.[1]
    const place = name && placeOf(name)
    if (!place || name === OPTION_TABLE) return source
    added.add(
      `import { ${name} } from ${JSON.stringify(join(CURRENT, place))}; export { ${name} };`,
    )
    if (!isType) return ''
    const list = (part: (parameter: TS.TypeParameterDeclaration) => TS.Node) =>
      statement.typeParameters
        ? `<${statement.typeParameters.map((each) => part(each).getText()).join()}>`
        : ''
    const type = name + list((each) => each.name)
    added.add(
      `declare function ${PAIR}${name}${list((each) => each)}(a: ${ORIGINAL}${type}, b: ${type}): void;`,
    )
    return source.replace(` ${name}`, ` ${ORIGINAL}${name}`)
  })
  return [...statements, ...added].join('\n')
}

/** Exports all declarations, and drops comments and private members. */
function comparable(text: string): string {
  const visit = (original: TS.Node): TS.Node => {
    if (ts.isThisTypeNode(original) && !ts.isTypePredicateNode(original.parent))
      return factory.createLiteralTypeNode(factory.createStringLiteral('this'))
    const node = ts.visitEachChild(original, visit, undefined)
    if (ts.isTypeLiteralNode(node)) return factory.createTypeLiteralNode(asProperties(node.members))
    if (!ts.isClassDeclaration(node) && !ts.isInterfaceDeclaration(node)) return node
    const head = [node.modifiers, node.name!, node.typeParameters, node.heritageClauses] as const
    return ts.isClassDeclaration(node)
      ? factory.createClassDeclaration(...head, asProperties(node.members, node.typeParameters))
      : factory.createInterfaceDeclaration(...head, asProperties(node.members))
  }
  return ts
    .createPrinter({ removeComments: true })
    .printFile(visit(parsed(text)) as TS.SourceFile)
    .replace(/^(?=interface |type |declare (?!module|global))/gm, 'export ')
}

/**
 * Turns methods into properties, and a constructor into the static property `new`, since the compiler compares the
 * parameters of methods loosely. Their types are in parentheses, by which {@link isMethod} knows them.
 */
function asProperties<Member extends TS.ClassElement | TS.TypeElement>(
  members: readonly Member[],
  ofClass?: readonly TS.TypeParameterDeclaration[],
): Member[] {
  const overloads = new Map<string, TS.MethodDeclaration[]>()
  const others: Member[] = []
  for (const member of members) {
    const flags = ts.getCombinedModifierFlags(member)
    const name = member.name?.getText()
    if (flags & ts.ModifierFlags.NonPublicAccessibilityModifier || name === '#private') continue
    const key = `${flags} ${name}`
    if (
      ts.isMethodDeclaration(member) ||
      ts.isMethodSignature(member) ||
      ts.isConstructorDeclaration(member)
    )
      overloads.set(key, [...(overloads.get(key) ?? []), member as TS.MethodDeclaration])
    else others.push(member)
  }
  const properties = [...overloads.values()].map((all) => {
    const { name, modifiers, questionToken } = all[0]!
    const signatures = all.map(({ typeParameters, parameters, type }) =>
      factory.createFunctionTypeNode(
        name ? typeParameters : ofClass,
        parameters,
        type ?? factory.createKeywordTypeNode(ts.SyntaxKind.VoidKeyword),
      ),
    )
    return factory.createPropertyDeclaration(
      name ? modifiers : [factory.createModifier(ts.SyntaxKind.StaticKeyword)],
      name ?? 'new',
      questionToken,
      factory.createParenthesizedType(factory.createIntersectionTypeNode(signatures)),
      undefined,
    )
  })
  return [...others, ...(properties as unknown as Member[])]
}

export function isMethod({ declarations = [] }: TS.Symbol): boolean {
  return declarations.some(
    (each) => (each as TS.PropertySignature).type?.kind === ts.SyntaxKind.ParenthesizedType,
  )
}

function parsed(text: string): TS.SourceFile {
  const options = {
    languageVersion: ts.ScriptTarget.ESNext,
    jsDocParsingMode: ts.JSDocParsingMode.ParseNone,
  }
  return ts.createSourceFile('file.d.ts', text, options, true)
}
