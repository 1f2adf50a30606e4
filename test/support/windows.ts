import files, { type FileHandle } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { onTestFinished } from 'vitest'

/** Until the test ends, a rename fails if its target has an open handle. */
export function renameAsOnWindows(): void {
  const { open, rename } = files
  const handles: [path: unknown, handle: FileHandle][] = []
  files.open = async (path, ...rest) => {
    const handle = await open(path, ...rest)
    handles.push([path, handle])
    return handle
  }
  files.rename = async (from, to) => {
    if (handles.some(([path, { fd }]) => path === to && fd >= 0))
      throw Object.assign(new Error('EPERM: operation not permitted, rename'), { code: 'EPERM' })
    return rename(from, to)
  }
  syncBuiltinESMExports()
  onTestFinished(() => {
    Object.assign(files, { open, rename })
    syncBuiltinESMExports()
  })
}
