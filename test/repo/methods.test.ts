import ts from 'typescript'
import { expect, test } from 'vitest'
import { read } from './sources.ts'

/** The objects that apps call: their type, its file, and what the reference puts before their methods. */
const OBJECTS = [
  ['Client', 'src/client/client.ts', ''],
  ['SyncStatus', 'src/client/status.ts', 'sync.'],
  ['ClientFiles', 'src/client/files/files.ts', 'files.'],
  ['Watch', 'src/core/watch.ts', 'watch.'],
  ['ValueState', 'src/state/values.ts', ''],
] as const

/** Lists the methods of a class or interface, except those that are hidden, deprecated or described as internal. */
function publicMethods(type: string, path: string): string[] {
  const { statements } = ts.createSourceFile(path, read(path), ts.ScriptTarget.Latest, true)
  const { members } = statements
    .filter((node) => ts.isClassDeclaration(node) || ts.isInterfaceDeclaration(node))
    .find(({ name }) => name?.text === type)!
  const hidden = ts.ModifierFlags.NonPublicAccessibilityModifier
  return [...members]
    .filter((member) => ts.isMethodDeclaration(member) || ts.isMethodSignature(member))
    .filter(
      (method) => ts.isIdentifier(method.name) && !(ts.getCombinedModifierFlags(method) & hidden),
    )
    .filter((method) => !/Internal:|@deprecated/.test(method.getFullText()))
    .map(({ name }) => name.getText())
}

test.for(OBJECTS)('the reference has each public method of %s', ([type, path, prefix]) => {
  const rows = read('docs/reference/api.md').match(/^\|.*/gm)!.join('\n')
  const methods = publicMethods(type, path)
  expect(methods).not.toEqual([])
  expect(methods.filter((name) => !rows.includes(`\`${prefix}${name}(`))).toEqual([])
})
