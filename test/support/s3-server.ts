import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import aws4 from 'aws4'
import { freePort } from './free-port.ts'
import { until } from './redis-server.ts'

/** Debian has no S3 server that checks signatures, so SeaweedFS comes from conda-forge. */
const INSTALLED = fileURLToPath(new URL('../../node_modules/.cache/seaweedfs', import.meta.url))

const KEYS = { owner: ['Admin', 'Read', 'Write', 'List'], reader: ['Read', 'List'] }

export const BUCKET = 'backups'

function findWeed(): string | undefined {
  if (spawnSync('weed', ['version']).status === 0) return 'weed'
  const installed = join(INSTALLED, 'bin/weed')
  const install = `[ -e ${installed} ] || micromamba create -y -p ${INSTALLED} -c conda-forge seaweedfs`
  // Test files run side by side.
  spawnSync('flock', [join(tmpdir(), 'skerry-s3.lock'), '-c', install], { timeout: 600_000 })
  return existsSync(installed) ? installed : undefined
}

/** Why the tests that need an S3 server must be skipped; undefined if they need not. */
export function whyNoS3(): string | undefined {
  return findWeed()
    ? undefined
    : 'SeaweedFS (weed) is not on PATH, and micromamba could not install it'
}

/** A real S3 server on loopback, with the bucket {@link BUCKET}. It checks signatures and permissions. */
export class S3Server {
  readonly #directory = mkdtempSync(join(tmpdir(), 'skerry-s3-'))
  #process!: ChildProcess
  #port = 0

  static async start(): Promise<S3Server> {
    const server = new S3Server()
    await server.#start()
    return server
  }

  /** The variables by which a node or a command reaches it. A `reader` may not write. */
  environment(key: keyof typeof KEYS = 'owner') {
    return {
      AWS_ENDPOINT_URL: `http://127.0.0.1:${this.#port}`,
      AWS_REGION: 'us-east-1',
      AWS_ACCESS_KEY_ID: `${key}-id`,
      AWS_SECRET_ACCESS_KEY: `${key}-secret`,
    }
  }

  async stop(): Promise<void> {
    if (this.#process.kill('SIGKILL')) await once(this.#process, 'exit')
    rmSync(this.#directory, { recursive: true, force: true })
  }

  async #start(): Promise<void> {
    const config = join(this.#directory, 's3.json')
    const identities = Object.entries(KEYS).map(([name, actions]) => {
      return {
        name,
        actions,
        credentials: [{ accessKey: `${name}-id`, secretKey: `${name}-secret` }],
      }
    })
    writeFileSync(config, JSON.stringify({ identities }))
    this.#port = await freePort()
    const flags = [
      ...['-ip=127.0.0.1', `-dir=${this.#directory}`, '-master.telemetry=false'],
      ...['-master.volumeSizeLimitMB=100', '-volume.max=50', '-volume.minFreeSpace=0'],
      ...['-s3', `-s3.config=${config}`, `-s3.port=${this.#port}`, '-s3.port.iceberg=0'],
      ...['filer', 's3'].map((part) => `-${part}.localSocket=${this.#directory}/${part}.sock`),
      `-s3.port.grpc=${await freePort()}`,
    ]
    for (const part of ['master', 'volume', 'filer'])
      flags.push(`-${part}.port=${await freePort()}`, `-${part}.port.grpc=${await freePort()}`)
    this.#process = spawn(findWeed()!, ['server', ...flags], {
      cwd: this.#directory,
      stdio: 'ignore',
    })
    await until(() => this.#put(`/${BUCKET}`), 'the S3 server', 120_000)
    await until(() => this.#put(`/${BUCKET}/ready`, 'x'), 'a volume of the S3 server', 120_000)
  }

  async #put(path: string, body = ''): Promise<boolean> {
    const request = { service: 's3', host: `127.0.0.1:${this.#port}`, method: 'PUT', path, body }
    const { headers } = aws4.sign(request, {
      accessKeyId: 'owner-id',
      secretAccessKey: 'owner-secret',
    })
    const options = { method: 'PUT', body, headers: headers as Record<string, string> }
    const answer = await fetch(`http://${request.host}${path}`, options).catch(() => undefined)
    await answer?.arrayBuffer()
    return answer?.ok ?? false
  }
}
