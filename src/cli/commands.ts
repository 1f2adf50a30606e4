import type { Command } from 'commander'

/** A function that registers one module's commands with the CLI. `main` is the CLI's entry file. */
type Adder = (program: Command, main: string) => void

interface CommandFile {
  readonly names: readonly string[]
  readonly load: () => Promise<Adder>
}

/** The modules that define the commands, loaded on demand, under the tasks by which `--help` groups them. */
const TASKS: Record<string, readonly CommandFile[]> = {
  'Get started': [
    { names: ['serve'], load: async () => (await import('./serve.ts')).addServe },
    { names: ['demo'], load: async () => (await import('./demo/command.ts')).addDemo },
    { names: ['new'], load: async () => (await import('./new.ts')).addNew },
  ],
  'Read and write data': [
    {
      names: ['get', 'list', 'set', 'push', 'patch', 'add', 'delete'],
      load: async () => (await import('./data/data.ts')).addData,
    },
    { names: ['count'], load: async () => (await import('./data/count.ts')).addCount },
    { names: ['watch'], load: async () => (await import('./data/watch.ts')).addWatch },
    { names: ['follow'], load: async () => (await import('./data/follow.ts')).addFollow },
    { names: ['history'], load: async () => (await import('./data/history.ts')).addHistory },
    {
      names: ['file'],
      load: async () => (await import('./data/files.ts')).addFile,
    },
    { names: ['sql'], load: async () => (await import('./transfer/sql.ts')).addSql },
  ],
  'Move and protect data': [
    {
      names: ['export'],
      load: async () => (await import('./transfer/export.ts')).addExport,
    },
    {
      names: ['import'],
      load: async () => (await import('./transfer/import.ts')).addImport,
    },
    {
      names: ['backup'],
      load: async () => (await import('./admin/backup.ts')).addBackup,
    },
    {
      names: ['restore'],
      load: async () => (await import('./admin/restore.ts')).addRestore,
    },
    { names: ['revert'], load: async () => (await import('./data/revert.ts')).addRevert },
    { names: ['recover'], load: async () => (await import('./admin/recover.ts')).addRecover },
    { names: ['check'], load: async () => (await import('./admin/check.ts')).addCheck },
  ],
  'Operate a fleet': [
    {
      names: ['status'],
      load: async () => (await import('./status/commands.ts')).addStatus,
    },
    { names: ['token'], load: async () => (await import('./admin/token.ts')).addToken },
    { names: ['enroll'], load: async () => (await import('./admin/enroll.ts')).addEnroll },
    { names: ['person'], load: async () => (await import('./admin/person.ts')).addUserCommands },
    { names: ['account'], load: async () => (await import('./admin/account.ts')).addAccount },
    { names: ['leader'], load: async () => (await import('./admin/leader.ts')).addLeader },
    { names: ['devices'], load: async () => (await import('./admin/devices.ts')).addDevices },
    { names: ['refused'], load: async () => (await import('./admin/refused.ts')).addRefused },
    { names: ['webhook'], load: async () => (await import('./admin/webhook.ts')).addWebhook },
    { names: ['task'], load: async () => (await import('./admin/task.ts')).addTask },
    { names: ['retire'], load: async () => (await import('./admin/retire.ts')).addRetire },
    {
      names: ['forget', 'withheld'],
      load: async () => (await import('./admin/withheld.ts')).addWithheld,
    },
    {
      names: ['applied', 'rollout'],
      load: async () => (await import('./admin/rollout.ts')).addRollout,
    },
  ],
  'Share work and events': [
    {
      names: ['cluster'],
      load: async () => (await import('./cluster/commands.ts')).addCluster,
    },
    {
      names: ['events'],
      load: async () => (await import('./admin/events.ts')).addEvents,
    },
  ],
  'Measure and test': [
    {
      names: ['bench', 'bench-bare'],
      load: async () => (await import('./bench/command.ts')).addBench,
    },
    { names: ['sim'], load: async () => (await import('./sim.ts')).addSim },
  ],
}

export const commandFiles = Object.entries(TASKS).flatMap(([task, files]) =>
  files.map((file) => ({ task, ...file })),
)

const VERSION_FLAGS = ['-v', '--version']

/**
 * Registers the CLI command `name`. Imports only its module, since importing all modules takes longer than most
 * commands run. If `name` is unknown (help or a typo), registers all commands.
 * @param main the entry file of the CLI
 */
export async function addCommands(
  program: Command,
  main: string,
  name: string | undefined,
): Promise<void> {
  if (name !== undefined && VERSION_FLAGS.includes(name)) return
  const named = commandFiles.filter(({ names }) => name !== undefined && names.includes(name))
  for (const { task, load } of named.length > 0 ? named : commandFiles) {
    const add = await load()
    add(program.commandsGroup(`${task}:`), main)
  }
  program.commandsGroup('Get started:').helpCommand(true)
}
