import { randomUUID } from 'node:crypto'
import {
  type Answer,
  byPath,
  type Command,
  type Data,
  isRead,
  pushedPath,
  type Read,
  type Row,
  type Write,
} from './model.ts'

export interface Entry {
  readonly path: string
  readonly data: Data
  readonly version?: string
}

/**
 * Translates between the model and a node. On the node, each run has a prefix of its own. In the model, the field
 * `text` is only the recipe of a text: `40000 of #7`.
 */
export class Wire {
  readonly prefix: string

  constructor(isIndexed: boolean) {
    this.prefix = `${isIndexed ? 'indexed' : 'plain'}/${randomUUID().slice(0, 8)}/`
  }

  request(command: Command): Command {
    if (isRead(command)) return { ...command, path: this.prefix + command.path }
    if (command.op !== 'batch') return this.#write(command)
    return { ...command, writes: command.writes.map((write) => this.#write(write)) }
  }

  /** Translates the result of a read. Entries whose data has `ballast` only make lists long, and are left out. */
  answer({ op, query }: Read, result: unknown): Answer {
    if (op === 'count') return (result as { count: number }).count
    const entries = [result ?? []].flat() as Entry[]
    const rows = entries.filter(({ data }) => !data['ballast']).map((entry) => this.row(entry))
    return query?.orderBy ? rows : rows.sort(byPath)
  }

  row({ path, data }: Entry): Row {
    const short = path.replace(this.prefix, '')
    return [short.startsWith('log/') ? pushedPath(data) : short, withText(data, recipeOf)]
  }

  #write(write: Write): Write {
    const sent = { ...write, path: this.prefix + write.path }
    if (sent.data) sent.data = withText(sent.data, textOf)
    delete sent.seen
    return sent
  }
}

function withText(data: Data, change: (text: string) => string): Data {
  return typeof data['text'] === 'string' ? { ...data, text: change(data['text']) } : data
}

function textOf(recipe: string): string {
  const [length, word] = recipe.split(' of ')
  return ''.padEnd(Number(length), `${word} says "hello" to the café on the quay. `)
}

function recipeOf(text: string): string {
  const recipe = `${text.length} of ${text.split(' ', 1)[0]}`
  return textOf(recipe) === text ? recipe : `damaged: ${recipe.slice(0, 40)}`
}
