import { build } from 'esbuild'
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { fileURLToPath } from 'node:url'
import { basename } from 'node:path'
import { gzipSync } from 'node:zlib'
import { onTestFinished } from 'vitest'

const root = fileURLToPath(new URL('../..', import.meta.url))

/** One script for a browser, of a file and all that it imports. */
export async function bundle(
  file: string,
  options: { format: 'iife' | 'esm'; minify?: boolean } = { format: 'iife' },
): Promise<string> {
  const { outputFiles } = await build({
    entryPoints: [`${root}/${file}`],
    bundle: true,
    write: false,
    platform: 'browser',
    target: 'es2022',
    define: { 'process.env.NODE_ENV': '"production"' },
    legalComments: 'none',
    logLevel: 'silent',
    ...options,
  })
  return outputFiles[0]!.text
}

/** Bundles a file as an app's bundler does, with a chunk for each `import()`. Returns the texts by file name. */
export async function chunksOf(file: string): Promise<Map<string, string>> {
  const { outputFiles } = await split(file)
  return new Map(outputFiles.map(({ path, text }) => [basename(path), text]))
}

/**
 * What a page loads at first of a file and all that it imports, compressed, in bytes; what it loads on demand is left
 * out, except for the files in `onDemand`.
 */
export async function weightOf(file: string, ...onDemand: string[]): Promise<number> {
  const { outputFiles, metafile } = await split(file)
  const loaded = [file, ...onDemand].map((entry) =>
    Object.keys(metafile.outputs).find((path) => metafile.outputs[path]!.entryPoint === entry)!,
  )
  for (const path of loaded) {
    const { imports } = metafile.outputs[path]!
    loaded.push(
      ...imports.filter(({ kind }) => kind === 'import-statement').map((found) => found.path),
    )
  }
  const files = outputFiles.filter(({ path }) => loaded.some((found) => path.endsWith(`/${found}`)))
  return files.reduce((sum, { contents }) => sum + gzipSync(contents, { level: 9 }).length, 0)
}

function split(file: string) {
  return build({
    entryPoints: [`${root}/${file}`],
    bundle: true,
    splitting: true,
    write: false,
    metafile: true,
    outdir: `${root}/dist/weight`,
    absWorkingDir: root,
    platform: 'browser',
    target: 'es2022',
    format: 'esm',
    minify: true,
    legalComments: 'none',
    logLevel: 'silent',
  })
}

const pageScripts = new Map<string, string>()

/** Serves one page that runs one script, from an origin of its own. */
export class PageServer {
  readonly #server: Server

  constructor(server: Server) {
    this.#server = server
  }

  /** @param file the script of the page, from the root of the repository */
  static async open(file: string): Promise<PageServer> {
    const script = pageScripts.get(file) ?? (await bundle(file))
    pageScripts.set(file, script)
    const server = createServer((request, response) => {
      if (request.url === '/script.js') {
        response.setHeader('content-type', 'text/javascript; charset=utf-8').end(script)
      } else {
        response.setHeader('content-type', 'text/html; charset=utf-8')
        response.end(
          '<!doctype html><title>page</title><div id="root"></div><script src="/script.js"></script>',
        )
      }
    })
    server.listen(0, '127.0.0.1')
    await once(server, 'listening')
    onTestFinished(() => {
      server.closeAllConnections()
      server.close()
    })
    return new PageServer(server)
  }

  get origin(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }
}
