/** Errors of the Yjs provider. They are separate so that they load only with it. */
export const documentErrors = {
  DOCUMENT_CLOSED: {
    status: 409,
    message: (path: string) => `the provider of '${path}' was destroyed; create a new one`,
  },
  DOCUMENT_DAMAGED: {
    status: 422,
    message: (path: string) =>
      `'${path}' holds no readable Yjs update and is skipped; restore it from a backup, or move it out of the document`,
  },
  DOCUMENT_DELETED: {
    status: 410,
    message: (path: string) => `the document '${path}' was deleted; use a new path`,
  },
  DOCUMENT_UNSAVED: {
    status: 507,
    message: (limit: number) =>
      `edits are only in memory, since this device has ${limit} pending or refused writes; keep the editor open, and connect or dismiss the refused ones`,
  },
} as const
