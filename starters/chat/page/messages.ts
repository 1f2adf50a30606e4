import type { TypedClient, TypedEntry } from 'skerry/client'

export const MAX_TEXT = 4000
export const MAX_NAME = 60

/** The number of messages of each group that a device always has, and that each step back adds. */
export const WINDOW = 200

export interface Message {
  /** The id of the author. The node refuses any other than the writer's own. */
  by: string
  text: string
  /** The time in milliseconds at which it reached the node, which sets this. */
  arrived: number
}

/** The compiler checks each read and write against these. */
export type Paths = {
  'groups/*/info': { name: string }
  'groups/*/names/*': { name: string }
  'groups/*/messages/*': Message
  /** For each group, `arrived` of the last message that the user has read. */
  'users/*/read': Record<string, number>
}

export type Client = TypedClient<Paths>

/** Names and read marks are small, so a device has all of them. */
export const KEEP = ['groups/*/info', 'groups/*/names/*', 'users/*/read'].map((glob) => ({
  glob,
  readable: true,
}))

export const messagesIn = (group: string) => `groups/${group}/messages/*` as const

export const newest = (limit: number) => ({ orderBy: 'arrived', order: 'desc', limit }) as const

/** Until the node has set `arrived`, a message sorts after all others. */
export const UNSENT = 9e15

export function send(client: Client, group: string, by: string, text: string) {
  return client.push(messagesIn(group), { by, text, arrived: UNSENT })
}

/** Goes by `arrived`, since `created` is the time of typing, and would miss the messages that were written offline. */
export function unreadOf(messages: readonly TypedEntry<Message>[], me: string, mark = 0) {
  return messages.filter(({ data }) => data.by !== me && data.arrived > mark)
}
