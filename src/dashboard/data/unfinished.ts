/** Typed text that the JSON of a form can't hold: an invalid value, or the name of a field that is not added yet. */
export interface Unfinished {
  /** The way to the field. For a name, it is the way to the object that will get the field. */
  readonly names: readonly string[]
  readonly kind: 'text' | 'number' | 'json' | 'name'
  readonly typed: string
}

type Names = readonly string[]

/** The unfinished inputs of a form. The draft holds them, so that they outlast the form. */
export class UnfinishedInputs {
  readonly #all: readonly Unfinished[]
  readonly #changed: (all: readonly Unfinished[]) => void

  constructor(all: readonly Unfinished[], changed: (all: readonly Unfinished[]) => void) {
    this.#all = all
    this.#changed = changed
  }

  at(names: Names): Unfinished | undefined {
    return this.#all.find((one) => one.names.length === names.length && isWithin(one, names))
  }

  /** Keeps the text of an input, or forgets it if `typed` is undefined. */
  set(names: Names, kind: Unfinished['kind'], typed: string | undefined): void {
    const old = this.at(names)
    const others = this.#all.filter((one) => one !== old)
    this.#changed(typed === undefined ? others : [...others, { names, kind, typed }])
  }

  /** Forgets the inputs of a removed field. In a list, those of later items move up with them. */
  remove(outer: Names, name: string, isList: boolean): void {
    const kept = this.#all.filter((one) => !isWithin(one, [...outer, name]))
    const moveUp = (one: Unfinished): Unfinished => {
      const [item, ...inner] = one.names.slice(outer.length)
      const isLater = isWithin(one, outer) && Number(item) > Number(name)
      return isLater ? { ...one, names: [...outer, String(Number(item) - 1), ...inner] } : one
    }
    this.#changed(isList ? kept.map(moveUp) : kept)
  }
}

function isWithin({ names }: Unfinished, outer: Names): boolean {
  return outer.every((name, at) => names[at] === name)
}
