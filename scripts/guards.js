/**
 * The files whose conditions refuse access or keep the last copy of some data, each group with the short tests that
 * must notice a broken condition. `GUARDS=NAME npm run mutate` checks a group.
 */
export const GUARDS = {
  writes: {
    files: ['src/state/writes/guard.ts'],
    tests: ['test/state/write-guard.test.ts'],
  },
  registries: {
    files: [
      'src/cluster/registry-copy.ts',
      'src/cluster/registry/former-keeper.ts',
      'src/cluster/server/{directory,other-hosts}.ts',
      'src/cli/cluster/stopped-registry.ts',
    ],
    tests: ['test/cluster/{copy-registry,former-keepers}.test.ts'],
  },
  scans: {
    files: ['src/state/live/{shared-scans,router}.ts'],
    tests: ['test/state/shared-scans.test.ts'],
  },
  accounts: {
    files: [
      'src/features/accounts/server/{tokens,ids,verification,invite-links,deletion,guests,move-guest,encryption,route,operator,suspensions}.ts',
      'src/features/accounts/server/hashing.ts',
      'src/features/accounts/server/import/{batch,checks,hashes,passwords}.ts',
      'src/features/accounts/client/account.ts',
      'src/cli/admin/account-import/{columns,status,user}.ts',
    ],
    tests: [
      'test/features/accounts/{access,addresses,codes,deletion,device,guests,move-guest,operator,options,suspensions}.test.ts',
      'test/features/accounts/import/*.test.ts',
      'test/rules/accounts.test.ts',
    ],
  },
  'user-limits': {
    files: [
      'src/features/accounts/server/{departed-guests,mailboxes,rate-limit,shares,token-buckets}.ts',
      'src/features/files/server/quota.ts',
      'src/server/sockets/memory.ts',
      'src/state/folders/*.ts',
    ],
    tests: [
      'test/features/accounts/{access,departed-guests,mailboxes,shares}.test.ts',
      'test/rules/{full-folders,quotas}.test.ts',
      'test/server/socket-memory.test.ts',
      'test/state/folder-limits.test.ts',
    ],
  },
  'safe-defaults': {
    files: [
      'src/server/options/{ignored,unsafe}.ts',
      'src/server/access/{proxy,secret-json}.ts',
      'src/server/trust/credentials.ts',
    ],
    tests: [
      'test/server/{plain-token,unsafe}.test.ts',
      'test/server/tokens/repeated-names.test.ts',
      'test/events/peer-token.test.ts',
      'test/rules/mistakes.test.ts',
    ],
  },
  actions: {
    files: [
      'src/state/actions/{calls,covered,deliveries,effects,group,results,time-limits}.ts',
      'src/state/transactions/{function-run,function-scope,memory,rounded}.ts',
    ],
    tests: [
      'test/state/{actions,action-results,functions,grouped-calls,late-calls,transactions}.test.ts',
      'test/server/devices/recovery/lost-calls.test.ts',
    ],
  },
  deliveries: {
    files: [
      'src/state/writes/delivery.ts',
      'src/core/merge/late-write.ts',
      'src/store/commit/addition-runs.ts',
    ],
    tests: ['test/state/{delivery,grouped-delivery,large-deliveries,late-writes}.test.ts'],
  },
  imports: {
    files: [
      'src/features/transfer/server/revivals.ts',
      'src/cli/transfer/import/{concurrent-writes,effects}.ts',
    ],
    tests: ['test/features/transfer/defaults.test.ts'],
  },
  migrations: {
    files: ['src/features/migrations/migrator.ts', 'src/features/migrations/server/*.ts'],
    tests: ['test/features/migrations/{writes,node}.test.ts'],
  },
  webhooks: {
    files: ['src/features/webhooks/{position,webhook}.ts'],
    tests: ['test/features/webhooks/{delivery,simulation,node}.test.ts'],
  },
  tasks: {
    files: [
      'src/state/rules/tasks.ts',
      'src/features/tasks/{doubt,entries,ending,runner}.ts',
      'src/features/tasks/server/routes.ts',
    ],
    tests: ['test/features/tasks/{cron,guards,losses,operating,running}.test.ts'],
  },
  presence: {
    files: ['src/features/presence/server/access.ts'],
    tests: ['test/features/presence/{access,rooms}.test.ts'],
  },
  eviction: {
    files: ['src/sync/retention/eviction/*.ts', 'src/store/withheld/evicted.ts'],
    tests: [
      'test/sync/retention/eviction/*.test.ts',
      'test/sync/retention/combinations.test.ts',
      'test/store/withholding.test.ts',
      'test/cli/after-restore.test.ts',
    ],
  },
  permissions: {
    files: [
      'src/server/tokens/{permissions,conditional,pitfalls,hidden}.ts',
      'src/server/access/{access,readable,redaction,policy,hidden}.ts',
      'src/state/rules/hidden-fields.ts',
    ],
    tests: [
      'test/server/tokens/{permissions,conditions,history,pitfalls,operators,withdrawn,expiry,file}.test.ts',
      'test/server/tokens/hide/{reads,writes,devices,checker.seeds}.test.ts',
      'test/server/access/*.test.ts',
      'test/server/guards.test.ts',
      'test/state/write-guard.test.ts',
    ],
  },
  filters: {
    files: ['src/state/rules/{answers,output}.ts', 'src/state/writes/{hidden-values,moves}.ts'],
    tests: [
      'test/state/{filter-answers,schema-output,hidden-values}.test.ts',
      'test/rules/moves.test.ts',
    ],
  },
  authentication: {
    files: [
      'src/server/tokens/{authentication,jwt,sessions,tokens,verified,file-cache,token-file,broken-file}.ts',
      'src/server/access/{host,origin}.ts',
    ],
    tests: [
      'test/server/tokens/{permissions,keys,jwt,sessions,expiry,mixed,withdrawn,file,file-cache,broken-file}.test.ts',
      'test/server/access/*.test.ts',
      'test/server/guards.test.ts',
      'test/features/users/revocation.test.ts',
    ],
  },
  claims: {
    files: ['src/server/tokens/claims.ts'],
    tests: ['test/server/tokens/claims.test.ts'],
  },
  teams: {
    files: ['src/server/tokens/teams.ts'],
    tests: ['test/server/tokens/{teams,claims}.test.ts', 'test/client/teams.test.ts'],
  },
  identity: {
    files: ['src/client/{identity,requests}.ts'],
    tests: [
      'test/client/{identity,user-change}.test.ts',
      'test/client/offline/{token-rotation,sign-out,unknown-user}.test.ts',
    ],
  },
  postponed: {
    files: ['src/sync/stream/postponed.ts'],
    tests: ['test/sync/postponed.test.ts'],
  },
  users: {
    files: [
      'src/features/users/server/{passwords,removals,signer}.ts',
      'src/features/users/server/accounts/invitations.ts',
      'src/features/users/server/admin/self-service.ts',
    ],
    tests: ['test/features/users/{guards,sign-in,revocation,removed,invitations}.test.ts'],
  },
  tombstones: {
    files: [
      'src/store/tombstones/*.ts',
      'src/store/withheld/{decision,withholding}.ts',
      'src/sync/retention/tombstones/{horizon-exchange,stale-peer}.ts',
    ],
    tests: [
      'test/store/{decision,tombstones,withholding,memory}.test.ts',
      'test/sync/retention/tombstones/*.test.ts',
      'test/sync/guards.test.ts',
    ],
  },
  recovery: {
    files: [
      'src/server/{recovery,devices/copies}/*.ts',
      'src/store/epochs/{ancestry,positions}.ts',
      'src/assembly/after-restore.ts',
      'src/state/losses/{action-pause,lost-decisions}.ts',
      'src/features/backup/continuous/succession.ts',
      'src/store/decisions.ts',
      'src/core/protocol/recovery-parser.ts',
      'src/client/offline/recovery/*.ts',
    ],
    tests: [
      'test/server/devices/recovery/{additions,advice,filters,guards,interrupted,outage,paused-actions,permissions,recovery}.test.ts',
      'test/server/devices/recovery/{files,lost-calls,plain-writes,reopening,seals,witnesses}.test.ts',
      'test/features/postgres/action-pause.test.ts',
    ],
  },
  'peer-recovery': {
    files: [
      'src/sync/retention/{recovery,mirror}/*.ts',
      'src/sync/repair/ahead.ts',
      'src/server/operator/recover.ts',
    ],
    tests: [
      'test/sync/retention/{recovery,mirror}/*.test.ts',
      'test/sync/retention/combinations.test.ts',
      'test/sync/late-answers.test.ts',
      'test/cli/{recover,after-restore}.test.ts',
      'test/server/devices/recovery/advice.test.ts',
    ],
  },
  revert: {
    files: ['src/state/reverter.ts', 'src/state/revert/*.ts'],
    tests: ['test/state/reverter.test.ts', 'test/features/history/revert.test.ts'],
  },
  backups: {
    files: [
      'src/features/backup/server/{empty-start,rotation,unfinished-backups}.ts',
      'src/server/backup/users.ts',
      'src/assembly/{restore,staging}.ts',
      'src/cli/admin/redis/{move,source}.ts',
    ],
    tests: [
      'test/cli/{rotation,encrypted-backup}.test.ts',
      'test/features/backup/{defaults,users}.test.ts',
      'test/cli/redis/move.test.ts',
    ],
  },
  'continuous-backups': {
    files: [
      'src/features/backup/continuous/{catalog,chain,content,file-queue,missing-alarm,moment,replay,restore-plan}.ts',
      'src/features/backup/continuous/{retention,run-writer,segment-log,sender}.ts',
      'src/features/backup/server/{changed-users,check-options,codec,empty-start}.ts',
      'src/store/backup/{awaited,changes}.ts',
      'src/store/{gate,gate-queue}.ts',
      'src/state/gated.ts',
      'src/features/backup/server/gated-responses.ts',
    ],
    tests: [
      'test/features/backup/{codec,continuous,continuous-missing,continuous-rivals,continuous-safety,defaults}.test.ts',
      'test/features/backup/sim/{continuous.seeds,endings,full-bucket,long-log}.test.ts',
      'test/features/backup/{waiting,waiting-outputs}.test.ts',
    ],
  },
  encryption: {
    files: [
      'src/client/offline/encryption/*.ts',
      'src/client/offline/session/{encrypted-databases,plain-conversion}.ts',
    ],
    tests: ['test/client/offline/encryption.test.ts'],
  },
  files: {
    files: [
      'src/features/files/{attachments,collection}.ts',
      'src/features/files/server/access.ts',
    ],
    tests: ['test/features/files/{access,retention,collection,permissions,shared}.test.ts'],
  },
  events: {
    files: ['src/events/repair/{decommission,handoff}.ts', 'src/cluster/leave-check.ts'],
    tests: ['test/events/{decommission*,leave,repair,upkeep,edges}.test.ts'],
  },
  publishers: {
    files: ['src/events/server/publishers.ts'],
    tests: ['test/events/publishing.test.ts'],
  },
  consumer: {
    files: ['src/events/consumers/*.ts'],
    tests: ['test/events/consumer*.test.ts'],
  },
  outbox: {
    files: ['src/client/offline/outbox/*.ts'],
    tests: [
      'test/client/offline/{outbox,outbox-guards,delivery,refused,held,folding,clock,storage,takeover}.test.ts',
      'test/client/offline/{call-order,guesses,same-write}.test.ts',
      'test/client/yjs/unloading.test.ts',
    ],
  },
  'replaced-files': {
    files: ['src/client/offline/files/removals.ts'],
    tests: ['test/client/offline/replaced-files.test.ts'],
  },
  sessions: {
    files: [
      'src/client/offline/session/{device,erase,inherited-clock,reserved-work}.ts',
      'src/client/offline/session/{storage-map,storages,user-storage}.ts',
      'src/client/offline/storage/storage.ts',
    ],
    tests: [
      'test/client/identity.test.ts',
      'test/client/offline/{token-rotation,reuse,tokens.seeds,storage,engines,device,erase}.test.ts',
      'test/client/offline/{sign-out,former-user,waiting-calls,switching,reopening}.test.ts',
    ],
  },
  pages: {
    files: ['src/client/offline/page-cache.ts', 'src/client/offline/session/user-session.ts'],
    tests: ['test/client/offline/{page-cache,pages.seeds,erase,sign-out}.test.ts'],
  },
  copies: {
    files: ['src/store/feed/client-starts.ts'],
    tests: ['test/store/deliveries.test.ts'],
  },
  devices: {
    files: [
      'src/client/offline/replica/{eviction,summary}.ts',
      'src/client/offline/session/takeover.ts',
    ],
    tests: [
      'test/client/offline/{table,storage,file-store,device,erase,takeover,takeover-steps,sign-out,stranded}.test.ts',
      'test/client/offline/partial-table.test.ts',
    ],
  },
}
