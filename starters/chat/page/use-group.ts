import { useWatch } from 'skerry/react'
import { messagesIn, newest, unreadOf, WINDOW } from './messages.ts'
import { useSession } from './session.ts'

/** The live data of a group. Offline, the device answers these watches. */
export function useGroup(group: string) {
  const { user, client } = useSession()
  const info = useWatch(client, `groups/${group}/info`)
  const names = useWatch(client, `groups/${group}/names/*`)
  const latest = useWatch(client, messagesIn(group), newest(WINDOW))
  const marks = useWatch(client, `users/${user.id}/read`)
  const mark = marks.value?.data[group]
  return {
    name: info.value?.data.name ?? 'Group',
    nameOf: (id: string) => names.value?.find(({ index }) => index === id)?.data.name ?? 'Somebody',
    latest,
    unread: marks.complete ? unreadOf(latest.value ?? [], user.id, mark) : [],
    // A patch merges with the marks that the user's other devices set in other groups.
    markRead: (arrived: number) =>
      marks.value
        ? client.patch(marks.value.path, { [group]: arrived })
        : client.set(`users/${user.id}/read`, { [group]: arrived }),
  }
}
