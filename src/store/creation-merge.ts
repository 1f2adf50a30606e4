import { BTree } from '../core/tree.ts'

interface Head<Item> {
  readonly item: Item
  readonly created: bigint
  /** The position of the item's list, which breaks ties. */
  readonly at: number
}

/** Merges lists that are each sorted by creation time. Reads one item ahead in each. */
export function* mergedByCreation<Item>(
  lists: readonly Iterator<Item>[],
  createdOf: (item: Item) => bigint,
  reverse = false,
): Generator<Item, void> {
  const sign = reverse ? -1 : 1
  const heads = new BTree<Head<Item>, undefined>(undefined, (a, b) =>
    a.created === b.created ? a.at - b.at : a.created < b.created ? -sign : sign,
  )
  const advance = (at: number): void => {
    const next = lists[at]!.next()
    if (!next.done) heads.set({ item: next.value, created: createdOf(next.value), at }, undefined)
  }
  for (const at of lists.keys()) advance(at)
  for (let head = heads.minKey(); head !== undefined; head = heads.minKey()) {
    heads.delete(head)
    yield head.item
    advance(head.at)
  }
}
