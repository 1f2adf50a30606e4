import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { scratchDir } from '../cli/command.ts'
import { freePort } from '../support/free-port.ts'
import { root } from '../repo/sources.ts'

/** Runs a program until the test ends, in a directory with the file `config`. */
function service(command: string, args: readonly string[], config: string): void {
  const cwd = scratchDir()
  writeFileSync(join(cwd, 'config'), config)
  const child = spawn(command, args, { cwd, stdio: 'ignore' })
  const ended = once(child, 'exit')
  onTestFinished(async () => {
    child.kill('SIGKILL')
    await ended
  })
}

interface Alert {
  readonly state: string
  readonly labels: { readonly alertname: string }
  readonly annotations: { readonly summary: string }
}

/** Starts a Prometheus with `deploy/alerts.yaml`. Returns a function that lists the firing alerts. */
export async function prometheus(ports: Readonly<Record<string, number>>) {
  const address = `127.0.0.1:${await freePort()}`
  const targets = Object.entries(ports).map(([instance, port]) => {
    return { targets: [`127.0.0.1:${port}`], labels: { instance } }
  })
  const config = {
    global: { scrape_interval: '5s', evaluation_interval: '5s' },
    rule_files: [join(root, 'deploy/alerts.yaml')],
    scrape_configs: [{ job_name: 'skerry', static_configs: targets }],
  }
  const flags = [
    '--config.file=config',
    '--storage.tsdb.path=data',
    `--web.listen-address=${address}`,
  ]
  service('prometheus', flags, JSON.stringify(config))
  return async (): Promise<string[]> => {
    const answer = await fetch(`http://${address}/api/v1/alerts`)
    const { data } = (await answer.json()) as { data: { alerts: Alert[] } }
    const firing = data.alerts.filter(({ state }) => state === 'firing')
    return firing.map(({ labels, annotations }) => `${labels.alertname}: ${annotations.summary}`)
  }
}
