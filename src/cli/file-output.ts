import { fstatSync, ftruncateSync, writeSync } from 'node:fs'
import type { Writable } from 'node:stream'

/**
 * Makes a stream that leads to a file fail if a write does not fit. Node's stdout ignores that the system took only a
 * part, so a command would end well on a full disk. The part is removed again, or the next run would append to half a
 * line.
 */
export function writeCompletely(stream: Writable & { readonly fd: number }): void {
  const { fd } = stream
  if (!fstatSync(fd).isFile()) return
  stream._write = (chunk: Buffer, _encoding, done) => {
    let written = 0
    try {
      while (written < chunk.length) written += writeSync(fd, chunk, written)
    } catch (error) {
      if (written > 0) ftruncateSync(fd, fstatSync(fd).size - written)
      return done(error as Error)
    }
    done()
  }
}
