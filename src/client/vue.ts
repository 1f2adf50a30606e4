import {
  computed,
  type ComputedRef,
  getCurrentInstance,
  type MaybeRefOrGetter,
  onMounted,
  shallowRef,
  toValue,
  watch,
} from 'vue'
import type { FileReference } from '../core/file.ts'
import type { ListOptions } from '../core/query/options.ts'
import type { Client } from './client.ts'
import type { Entry } from './entry.ts'
import { targetFor } from './find.ts'
import { type SyncState, UNCONNECTED } from './status.ts'
import {
  fileStore,
  NO_FILE,
  NOTHING,
  type Seen,
  type SeenFile,
  type Store,
  watchStore,
} from './stores.ts'
import type { DataAt, Known, ListAt, TypedClient, ValueAt } from './typed.ts'

/** A read-only ref for each member, so that the result can be destructured. */
export type Refs<T> = { readonly [Name in keyof T]: ComputedRef<T[Name]> }

/**
 * Shows a store in refs until the component or effect scope ends, and opens it anew whenever one of `sources` changes.
 * A component waits until it is mounted: so a server opens nothing, and hydration finds what the server has rendered.
 */
function useStore<T extends object>(
  empty: T,
  sources: (() => unknown)[],
  open: () => Store<T>,
): Refs<T> {
  const seen = shallowRef(empty)
  const isActive = shallowRef(getCurrentInstance() === null)
  if (!isActive.value) onMounted(() => (isActive.value = true))
  watch(
    [() => isActive.value, ...sources],
    (_now, _before, onCleanup) => {
      if (!isActive.value) return
      const { subscribe, snapshot } = open()
      onCleanup(subscribe(() => (seen.value = snapshot())))
      seen.value = snapshot()
    },
    { immediate: true },
  )
  const names = Object.keys(empty) as (keyof T)[]
  const refs = names.map((name) => [name, computed(() => (seen.value as T)[name])])
  return Object.fromEntries(refs) as Refs<T>
}

/**
 * Watches a glob or a path while the component is mounted. Each argument may be a ref or a getter.
 *
 * @example
 * const { value: users } = useWatch<User>(client, 'users/*')
 * const { value: found } = useWatch<User>(client, 'users/*', () => ({ where: { name: name.value } }))
 */
export function useWatch<T = unknown>(
  client: MaybeRefOrGetter<Client>,
  glob: MaybeRefOrGetter<`${string}*${string}`>,
): Refs<Seen<readonly Entry<T>[]>>
export function useWatch<T = unknown>(
  client: MaybeRefOrGetter<Client>,
  path: MaybeRefOrGetter<string>,
): Refs<Seen<Entry<T> | null>>
export function useWatch<T = unknown>(
  client: MaybeRefOrGetter<Client>,
  glob: MaybeRefOrGetter<string>,
  options: MaybeRefOrGetter<ListOptions<NoInfer<T>>>,
): Refs<Seen<readonly Entry<T>[]>>
export function useWatch<S, P extends string>(
  client: MaybeRefOrGetter<TypedClient<S>>,
  pattern: MaybeRefOrGetter<Known<NoInfer<S>, P>>,
): Refs<Seen<ValueAt<S, P>>>
export function useWatch<S, P extends string>(
  client: MaybeRefOrGetter<TypedClient<S>>,
  glob: MaybeRefOrGetter<Known<NoInfer<S>, P>>,
  options: NoInfer<MaybeRefOrGetter<ListOptions<DataAt<S, P>>>>,
): Refs<Seen<ListAt<S, P>>>
export function useWatch(
  client: MaybeRefOrGetter<object>,
  path: MaybeRefOrGetter<string>,
  options?: MaybeRefOrGetter<object>,
): Refs<Seen<unknown>> {
  // Compare the target's text, since a getter makes new options each time.
  const target = () => targetFor(toValue(path), toValue(options))
  return useStore(NOTHING, [() => toValue(client), target], () =>
    watchStore(toValue(client) as Client, target()),
  )
}

/**
 * Returns the members of the client's sync state as refs.
 *
 * @example const { online, pending } = useSync(client)
 */
export function useSync(client: MaybeRefOrGetter<Pick<Client, 'sync'>>): Refs<SyncState> {
  return useStore(UNCONNECTED, [() => toValue(client)], () => {
    const { sync } = toValue(client)
    return { subscribe: (onChange) => sync.subscribe(onChange), snapshot: () => sync.state }
  })
}

/**
 * Loads a file of the entry at `path` while the component is mounted, and tries again until it is here.
 *
 * @example const { url } = useFile(client, () => props.article.path, () => props.article.data.picture)
 */
export function useFile(
  client: MaybeRefOrGetter<Pick<Client, 'files'>>,
  path: MaybeRefOrGetter<string>,
  file: MaybeRefOrGetter<FileReference | null | undefined>,
): Refs<SeenFile> {
  const name = () => `${toValue(path)} ${toValue(file)?.$file} ${toValue(file)?.type}`
  return useStore(NO_FILE, [() => toValue(client), name], () =>
    fileStore(toValue(client), toValue(path), toValue(file)),
  )
}
