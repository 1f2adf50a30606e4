import { nothingToReport } from '../../core/fleet/findings.ts'
import type { Plugin } from '../../server/feature.ts'
import { Rooms } from './server/rooms.ts'

export const presence: Plugin = {
  open({ env }) {
    let rooms: Rooms
    return {
      name: 'presence',
      diagnose: nothingToReport,
      attach({ node }) {
        rooms = new Rooms(node.state.text.parts, env)
      },
      joinRoom: (request, client) => rooms.join(request, client),
    }
  },
}
