/** The entry point of `skerry/tanstack`; the application provides TanStack DB. */
export {
  type CollectionOptions,
  collectionOptions,
  joinState,
  type ListState,
  type ListStateStore,
} from './client/tanstack.ts'
