// Programs that run outside the node's own thread, as text. A user's bundler would leave their files behind, and
// rewrite their functions. `scripts/programs.js` compiles them from their typed sources.
declare module '#programs' {
  /** `store/sqlite/threads/writer.ts` */
  export const SQLITE_WRITER: string
  /** `store/sqlite/threads/report.ts` */
  export const SQLITE_REPORT: string
  /** `features/app/browser/register.ts` */
  export const APP_REGISTER: string
  /** `features/app/browser/worker.ts` */
  export const APP_WORKER: string
}
