import BTreeModule from 'sorted-btree'

/** A sorted map. Its clones share all nodes until one of them is written to. */
export const BTree = BTreeModule.default
export type BTree<Key, Value> = BTreeModule.default<Key, Value>
