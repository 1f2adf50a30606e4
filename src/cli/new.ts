import { Argument, type Command } from 'commander'
import { cp, mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { skerryError } from '../core/errors.ts'
import { isDesktopFile } from '../runtime/empty-folder.ts'
import { fileFailure, pathToCreate } from './file.ts'
import { writeOut } from './output.ts'

export function addNew(program: Command): void {
  program
    .command('new')
    .description(
      'start a React project: a task board, a chat with sign-up, or a till with two nodes',
    )
    .addArgument(
      new Argument('<starter>', 'the kind of project').choices(['board', 'chat', 'till']),
    )
    .argument('<dir>', 'a new or empty folder', pathToCreate('dir'))
    .action(async (starter: string, dir: string) => {
      await create(starter, dir).catch((error: unknown) => {
        throw fileFailure(dir, error)
      })
      writeOut(`The ${starter} is in ${dir}. Run there:\n\n  npm install\n  npm start\n`)
    })
}

async function create(starter: string, dir: string): Promise<void> {
  await mkdir(dir, { recursive: true })
  if ((await readdir(dir)).some((name) => name !== '.git' && !isDesktopFile(name))) {
    throw skerryError('OPTION_INVALID', 'dir', dir, 'it is not empty; name a new folder')
  }
  const root = dirname(createRequire(import.meta.url).resolve('skerry/package.json'))
  // The starters with one node have the same build and deployment.
  for (const part of starter === 'till' ? [starter] : ['shared', starter])
    await cp(join(root, 'starters', part), dir, { recursive: true })
  // npm leaves files of this name out of packages.
  await writeFile(
    join(dir, '.gitignore'),
    'node_modules/\n.env\n/backups/\n/build/\n/data/\n/dist/\n',
  )
  await copyPackage(root, join(dir, 'vendor', 'skerry'))
}

/** Copies the running Skerry package into a new project, since Skerry is not published on npm. */
async function copyPackage(from: string, to: string): Promise<void> {
  const filter = (path: string) => !path.endsWith('.map')
  for (const name of ['dist', 'docs', 'starters', 'LICENSE']) {
    await cp(join(from, name), join(to, name), { recursive: true, filter })
  }
  const manifest = JSON.parse(await readFile(join(from, 'package.json'), 'utf8')) as object
  // With these, npm would try to build the copy.
  const built = { ...manifest, scripts: undefined, devDependencies: undefined }
  await writeFile(join(to, 'package.json'), `${JSON.stringify(built, null, 2)}\n`)
}
