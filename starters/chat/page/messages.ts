import { defineModel, type ModelClient, type TypedEntry } from 'skerry/client'
import * as z from 'zod'

export const MAX_TEXT = 4000
export const MAX_NAME = 60

/** The number of messages of each group that a device always has, and that each step back adds. */
export const WINDOW = 200

const text = (max: number) => z.string().max(max).regex(/\S/)

const Named = z.strictObject({ name: text(MAX_NAME) })

const Message = z.strictObject({
  /** The id of the author. The node refuses any other than the writer's own. */
  by: z.string(),
  text: text(MAX_TEXT),
  /** The time in milliseconds at which it reached the node, which sets this. */
  arrived: z.int(),
})

/** For each group, `arrived` of the last message that the user has read. */
const Marks = z.record(z.string().max(64), z.int()).refine((all) => Object.keys(all).length <= 1000)

/** All data of the app, for the node, the page and the compiler. */
export const model = defineModel({
  // Names and read marks are small, so a device keeps all of them.
  'groups/{group}/info': { schema: Named, keep: true },
  'groups/{group}/names/*': { schema: Named, keep: true },
  // A filter of `access.ts` changes these two, so only the node checks them.
  'users/{user}/read': { schema: Marks, keep: true, check: false },
  'groups/{group}/messages/*': { schema: Message, index: ['arrived', 'by'], check: false },
  'groups/{group}/typing/*': {},
})

export type Message = z.infer<typeof Message>
export type Client = ModelClient<typeof model>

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
