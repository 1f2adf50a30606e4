import { join } from 'node:path'
import type TS from 'typescript'
import { compiler } from '../repo/sources.ts'
import {
  CURRENT,
  type Declarations,
  entryPointsOf,
  isMethod,
  OPTION_TABLE,
  ORIGINAL,
  PAIR,
  programOf,
  RELEASED,
} from './declarations.ts'

const ts = compiler()

/** The unions and maps that a version may extend: error codes, kinds of findings, verbs and events. */
const EXTENSIBLE = new Set([
  ...['Table', 'ErrorName', 'ErrorCode', 'FindingKind', 'Verb'],
  ...['CoordinatorEvents', 'EventLogEvents', 'ProviderEvents'],
  ...['ClusterEvent', 'MemberEventType', 'WorkerEvent'],
])

/** Members that lead to the inner parts of a node. Their own types are compared, but not what those refer to. */
const INTERNAL = new Set(['parts'])

/**
 * Lists the changes by which a call of a released member, or a test double of it, may no longer compile. Covers the
 * exports, and all types that they refer to.
 */
export function breakingChanges(released: Declarations, current: Declarations): string[] {
  const comparison = new Comparison(programOf(released, current))
  for (const file of entryPointsOf(released)) comparison.compareExports(file)
  return [...comparison.breaks].sort()
}

class Comparison {
  readonly breaks = new Set<string>()
  readonly #program: TS.Program
  readonly #checker: TS.TypeChecker
  /** The released declaration for each of today's types, and references to both with the same type arguments. */
  readonly #pairs = new Map<TS.Symbol, { original: TS.Symbol; types: TS.TypeNode[] }>()
  readonly #visited = new Set<TS.Symbol>()
  /** The released types whose comparison is under way, since types can be recursive. */
  readonly #open = new Set<TS.Type>()

  constructor(program: TS.Program) {
    this.#program = program
    this.#checker = program.getTypeChecker()
    for (const statement of program.getSourceFiles().flatMap(({ statements }) => statements)) {
      if (!ts.isFunctionDeclaration(statement) || !statement.name?.text.startsWith(PAIR)) continue
      const types = statement.parameters.map(({ type }) => type as TS.TypeReferenceNode)
      const [original, current] = types.map(({ typeName }) => this.#symbolAt(typeName)!)
      this.#pairs.set(current!, { original: original!, types })
    }
  }

  compareExports(file: string): void {
    const [released, current] = [RELEASED, CURRENT].map((folder) =>
      this.#checker.getExportsOfModule(
        this.#symbolAt(this.#program.getSourceFile(join(folder, file))!)!,
      ),
    )
    for (const exported of released!) {
      if (exported.name.startsWith(ORIGINAL)) continue
      const offered = current!.find(({ name }) => name === exported.name)
      if (offered) this.#compareExport(exported, offered)
      else this.breaks.add(`${exported.name} is missing`)
    }
  }

  #compareExport(exported: TS.Symbol, offered: TS.Symbol): void {
    const checker = this.#checker
    const { name } = exported
    const [before, after] = [this.#resolved(exported), this.#resolved(offered)]
    this.#visit(before)
    if (before.flags & ts.SymbolFlags.Type)
      this.#compare(
        name,
        checker.getDeclaredTypeOfSymbol(before),
        checker.getDeclaredTypeOfSymbol(after),
      )
    const original = this.#pairs.get(before)?.original ?? before
    if (!(original.flags & ts.SymbolFlags.Value) || isTypeOnly(exported)) return
    if (isTypeOnly(offered)) this.breaks.add(`${name} is no longer a value`)
    const value = checker.getTypeOfSymbol(original)
    this.#compare(name, value, checker.getTypeOfSymbol(after), true)
    if (original.flags & ts.SymbolFlags.Class)
      for (const member of value.getProperties()) this.#visit(member)
  }

  /** Compares a named type with its released declaration, and then the types to which that refers. */
  #visit(symbol: TS.Symbol): void {
    if (this.#visited.has(symbol)) return
    this.#visited.add(symbol)
    const { original = symbol, types } = this.#pairs.get(symbol) ?? {}
    if (types && mayDiffer(original, symbol)) {
      const [before, after] = types.map((type) => this.#checker.getTypeFromTypeNode(type))
      const isExtensible =
        EXTENSIBLE.has(symbol.name) || (original.flags & ts.SymbolFlags.Class) !== 0
      this.#compare(symbol.name, before!, after!, isExtensible)
    }
    for (const declaration of original.declarations ?? [])
      if (isReleased(declaration)) this.#visitReferences(declaration)
  }

  #visitReferences(parent: TS.Node): void {
    ts.forEachChild(parent, (node) => {
      const { name } = node as TS.NamedDeclaration
      // Static members count only for a class that is exported as a value.
      if (ts.isClassElement(node) && ts.getCombinedModifierFlags(node) & ts.ModifierFlags.Static)
        return
      if (name && INTERNAL.has(name.getText())) return
      const symbol =
        ts.isIdentifier(node) &&
        node !== (parent as TS.NamedDeclaration).name &&
        this.#symbolAt(node)
      if (symbol) this.#visit(symbol)
      else this.#visitReferences(node)
    })
  }

  /** A call needs today's type to fit the released one, and a test double needs the reverse. */
  #compare(path: string, before: TS.Type, after: TS.Type, isExtensible = false): void {
    if (before === after || this.#open.has(before)) return
    const checker = this.#checker
    const [was, is] = [before.getNonNullableType(), after.getNonNullableType()]
    const [calls, newCalls] = [was.getCallSignatures(), is.getCallSignatures()]
    const report = (what: string) => void this.breaks.add(`${path} ${what}`)
    if (calls.length !== newCalls.length) return report('has other overloads')
    if (calls.some(({ parameters }, at) => parameters.length > newCalls[at]!.parameters.length))
      return report('has lost a parameter')
    if (calls.length > 1 && was.isIntersection() && is.isIntersection()) {
      // The compiler ignores the type parameters of overloads that it compares together.
      was.types.forEach((overload, at) => this.#compare(path, overload, is.types[at]!))
    } else if (this.#isRecord(was) && this.#isRecord(is) && (was === before) === (is === after)) {
      this.#open.add(before)
      this.#compareMembers(path, was, is, isExtensible)
      this.#open.delete(before)
    } else {
      const fits = (isExtensible && after.isUnion()) || checker.isTypeAssignableTo(after, before)
      if (!fits || !checker.isTypeAssignableTo(before, after)) report('has another type')
    }
  }

  #compareMembers(path: string, before: TS.Type, after: TS.Type, isExtensible: boolean): void {
    const checker = this.#checker
    const added = new Map(after.getProperties().map((member) => [member.name, member]))
    for (const was of before.getProperties()) {
      const [is, at] = [added.get(was.name), `${path}.${was.name}`]
      added.delete(was.name)
      if (!is) this.breaks.add(`${at} is missing`)
      else if (isOptional(was) !== isOptional(is))
        this.breaks.add(`${at} has become ${isOptional(is) ? 'optional' : 'required'}`)
      else if (was.name !== 'prototype' && !isUnchangedMethod(was, is))
        this.#compare(at, checker.getTypeOfSymbol(was), checker.getTypeOfSymbol(is))
    }
    for (const [name, member] of added)
      if (!isExtensible && !isOptional(member) && !isMethod(member))
        this.breaks.add(`${path}.${name} is new and required`)
  }

  /** True if the type consists of named members that this package declares. */
  #isRecord(type: TS.Type): boolean {
    const isOurs = (node: TS.Node) =>
      isReleased(node) || node.getSourceFile().fileName.startsWith(CURRENT)
    return (
      (type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection)) !== 0 &&
      type.getCallSignatures().length + this.#checker.getIndexInfosOfType(type).length === 0 &&
      type.getProperties().some(({ declarations }) => declarations?.some(isOurs))
    )
  }

  #symbolAt(node: TS.Node): TS.Symbol | undefined {
    const symbol = this.#checker.getSymbolAtLocation(node)
    return symbol && this.#resolved(symbol)
  }

  #resolved(symbol: TS.Symbol): TS.Symbol {
    return symbol.flags & ts.SymbolFlags.Alias ? this.#checker.getAliasedSymbol(symbol) : symbol
  }
}

/** The compiler can't relate two copies of some generic types. Equal text is enough, unless it refers to a value. */
function mayDiffer(original: TS.Symbol, current: TS.Symbol): boolean {
  const [before, after] = [original, current].map(({ declarations = [] }) =>
    declarations.map((each) => each.getText().replace(ORIGINAL, '')).join(),
  )
  return before !== after || before!.includes('typeof ') || before!.includes(OPTION_TABLE)
}

function isUnchangedMethod(was: TS.Symbol, is: TS.Symbol): boolean {
  return isMethod(was) && was.declarations!.every(isReleased) && !mayDiffer(was, is)
}

const isReleased = (node: TS.Node) => node.getSourceFile().fileName.startsWith(RELEASED)
const isOptional = ({ flags }: TS.Symbol) => (flags & ts.SymbolFlags.Optional) !== 0
const isTypeOnly = ({ declarations }: TS.Symbol) =>
  declarations!.some(ts.isTypeOnlyImportOrExportDeclaration)
