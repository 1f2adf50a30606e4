import * as Y from 'yjs'

export const initial = (doc: Y.Doc) => doc.getText('body').insert(0, 'Menu:')
