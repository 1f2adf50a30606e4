import { cpSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { scratchDir } from '../cli/command.ts'
import { compiler } from '../repo/sources.ts'

const ts = compiler()

const LIBRARY = `
import type { BatchWrite } from 'skerry/client'

export function changesOf<T>(write: BatchWrite<{ 'tasks/*': T }>) {
  return write.op === 'patch' ? write.data : undefined
}
`

// The compiler spells out a type that no file exports. It must name any other, by one of the package's entry points.
test('a library that infers the type of a patch can emit its declarations', () => {
  const project = scratchDir()
  const installed = join(project, 'node_modules/skerry')
  const filter = (path: string) => path.endsWith('.d.ts') || statSync(path).isDirectory()
  cpSync('dist/src', join(installed, 'dist/src'), { recursive: true, filter })
  cpSync('package.json', join(installed, 'package.json'))
  const library = join(project, 'library.mts')
  writeFileSync(library, LIBRARY)

  const program = ts.createProgram([library], {
    strict: true,
    declaration: true,
    module: ts.ModuleKind.NodeNext,
    types: [],
  })
  const source = program.getSourceFile(library)
  const problems = [
    ...program.getSemanticDiagnostics(source),
    ...program.getDeclarationDiagnostics(source),
  ]
  expect(problems.map(({ messageText }) => messageText)).toEqual([])
})
