import { constants } from 'node:buffer'
import { posix } from 'node:path'
import { type Entry, Uint8ArrayReader, ZipReader } from '@zip.js/zip.js'
import { Parser } from 'htmlparser2'
import { decodeText } from '../../../../runtime/decoding.ts'

/** An XML element at its end. Names have no namespace prefix, which each writer chooses freely. */
export interface Element {
  readonly name: string
  readonly attributes: Readonly<Record<string, string | undefined>>
  readonly parent: Element | undefined
  text: string
}

export interface Relationship {
  readonly id: string | undefined
  /** The last segment of the type's address, such as `worksheet`. */
  readonly type: string
  readonly part: string
}

/** The ZIP file of a workbook, with its XML parts. */
export class Archive {
  readonly #entries: ReadonlyMap<string, Entry>

  constructor(entries: readonly Entry[]) {
    this.#entries = new Map(entries.map((entry) => [keyOf(entry.filename), entry]))
  }

  static async open(bytes: Buffer): Promise<Archive> {
    const source = new Uint8ArrayReader(new Uint8Array(bytes))
    const reader = new ZipReader(source, { useWebWorkers: false, checkSignature: true })
    return new Archive(await reader.getEntries())
  }

  has(part: string): boolean {
    return this.#entries.has(keyOf(part))
  }

  /** Lists the parts that a part refers to. The archive itself is the part `''`. */
  async relationships(part: string): Promise<Relationship[]> {
    const { dir, base } = posix.parse(part)
    const found: Relationship[] = []
    await this.visit(`${dir}/_rels/${base}.rels`, ({ attributes: { Id, Type, Target } }) => {
      if (Type === undefined || Target === undefined) return
      found.push({ id: Id, type: posix.basename(Type), part: posix.resolve('/', dir, Target) })
    })
    return found
  }

  /** Passes each element of a part to `see`, after its children. Builds no tree, since a sheet has millions. */
  async visit(part: string, see: (element: Element) => void): Promise<void> {
    let open: Element | undefined
    const handler = {
      onopentag(name: string, attributes: Record<string, string>) {
        for (const key in attributes) attributes[localName(key)] ??= attributes[key]!
        open = { name: localName(name), attributes, parent: open, text: '' }
      },
      ontext(text: string) {
        if (open !== undefined) open.text += text
      },
      onclosetag() {
        see(open!)
        open = open!.parent
      },
    }
    new Parser(handler, { xmlMode: true }).write(await this.#text(part))
    if (open !== undefined) throw new Error(`${part} is cut off`)
  }

  async #text(part: string): Promise<string> {
    const entry = this.#entries.get(keyOf(part))
    if (entry === undefined || entry.directory) throw new Error(`${part} is missing`)
    if (entry.uncompressedSize > constants.MAX_STRING_LENGTH) throw new Error('it is too large')
    return decodeText(new Uint8Array(await entry.arrayBuffer())).replaceAll('\r\n', '\n')
  }
}

function keyOf(part: string): string {
  return posix.resolve('/', part.replaceAll('\\', '/')).toLowerCase()
}

function localName(name: string): string {
  return name.slice(name.indexOf(':') + 1)
}
