import type { HttpRequest } from '../../client/platform.ts'
import { type FileReference, OFFSET_HEADER, UNKNOWN_TYPE } from '../../core/file.ts'
import { sha256 } from '../env.ts'

export interface HttpAnswer {
  readonly status: number
  readonly body: string
  readonly headers?: Record<string, string>
}

/** A model of a node's routes for files. The files are ASCII texts. */
export class ShopFiles {
  /** The content received so far of each file, by its hash. */
  readonly #texts = new Map<string, string>()
  readonly #attached = new Set<string>()

  add(text: string): FileReference {
    this.#texts.set(sha256(text), text)
    return { $file: sha256(text), size: text.length, type: UNKNOWN_TYPE }
  }

  /** True if the file has arrived whole, and its client has attached it to the path. */
  has(path: string, text: string): boolean {
    return this.#texts.get(sha256(text)) === text && this.#attached.has(`${path} ${sha256(text)}`)
  }

  async respond({ searchParams }: URL, { headers, body }: HttpRequest): Promise<HttpAnswer> {
    const hash = searchParams.get('file')!
    if (body === undefined) return this.#download(hash, headers['range']!)
    const piece = await new Blob([body]).text()
    let text = this.#texts.get(hash) ?? ''
    if (Number(headers[OFFSET_HEADER]) === text.length) this.#texts.set(hash, (text += piece))
    const complete = text.length === Number(searchParams.get('size'))
    if (complete)
      for (const path of searchParams.getAll('path')) this.#attached.add(`${path} ${hash}`)
    return { status: 200, body: JSON.stringify({ received: text.length, complete }) }
  }

  #download(hash: string, range: string): HttpAnswer {
    const text = this.#texts.get(hash)!
    const [first = 0, last = 0] = range.slice('bytes='.length).split('-').map(Number)
    const body = text.slice(first, last + 1)
    const contentRange = `bytes ${first}-${first + body.length - 1}/${text.length}`
    return { status: 206, body, headers: { 'content-range': contentRange } }
  }
}
