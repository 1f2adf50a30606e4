import { directory, toggle } from '../../../server/options/kinds.ts'
import { group } from '../../../server/options/option.ts'

export const appOptions = group('General', {
  app: {
    kind: directory,
    text: 'Folder with your web app, served to everybody at `/`. It opens offline too. The dashboard is then at `/_skerry/dashboard/`.',
  },
  appFallback: {
    kind: toggle,
    text: 'Serve `index.html` where a browser opens an address that is no file, for the routes of a single-page app.',
    needs: ['app'],
    default: false,
  },
})
