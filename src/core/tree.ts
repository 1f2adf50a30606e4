import BTreeModule from 'sorted-btree'

/** A sorted map with copy-on-write clones. */
export const BTree = BTreeModule.default
export type BTree<Key, Value> = BTreeModule.default<Key, Value>
