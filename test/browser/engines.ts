import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import { freePort } from '../support/free-port.ts'
import { whyMissing } from '../support/packages.ts'
import { Cutter } from './cutter.ts'

/** A browser other than Chromium. Playwright drives only its own builds of these, so they are just started. */
export interface BrowserEngine {
  /** Returns why its tests must be skipped; undefined if they need not. */
  whyMissing(): string | undefined
  /** Opens a page with the profile in `home`. */
  open(url: string, home: string): Promise<RunningBrowser>
}

interface RunningBrowser {
  /** Ends the browser as a crash would. */
  readonly kill: () => Promise<void>
  /** Ends the process that runs IndexedDB, as iOS does under memory pressure. Only WebKit has it. */
  readonly killStorageProcess?: () => Promise<void>
}

/** Returns the first line that a shell command prints; empty if it fails. */
function found(script: string): string {
  return execFileSync('sh', ['-c', `${script} 2>/dev/null | head -n 1`], {
    encoding: 'utf8',
  }).trim()
}

const miniBrowser = () => found('ls /usr/lib/*/webkit2gtk-4.*/MiniBrowser')

export const firefox: BrowserEngine = {
  whyMissing: () => whyMissing('firefox-esr'),
  async open(url, home) {
    // All but loopback goes to a proxy that lets nothing through.
    const proxy = await Cutter.open(0)
    proxy.cut()
    const [host, port] = proxy.host.split(':')
    const preferences = {
      ...{ 'network.proxy.type': 1, 'network.proxy.http': host, 'network.proxy.ssl': host },
      ...{ 'network.proxy.http_port': Number(port), 'network.proxy.ssl_port': Number(port) },
      ...{ 'network.proxy.allow_bypass': false, 'network.proxy.failover_direct': false },
      ...{ 'network.dns.disabled': true, 'network.trr.mode': 5 },
      'network.captive-portal-service.enabled': false,
      'network.connectivity-service.enabled': false,
      'datareporting.policy.dataSubmissionEnabled': false,
      'datareporting.healthreport.uploadEnabled': false,
      // For a thumbnail, Firefox would run the page a second time, hidden and with an empty storage.
      'browser.pagethumbnails.capturing_disabled': true,
      'browser.sessionstore.resume_from_crash': false,
      'toolkit.startup.max_resumed_crashes': -1,
    }
    const lines = Object.entries(preferences).map(
      (pair) => `user_pref(${pair.map((part) => JSON.stringify(part)).join()});\n`,
    )
    writeFileSync(join(home, 'user.js'), lines.join(''))
    const args = ['--headless', '--no-remote', '--profile', home, url]
    return started('firefox-esr', args, { HOME: home, MOZ_CRASHREPORTER_DISABLE: '1' })
  },
}

export const webKit = webKitWith([])

export const privateWebKit = webKitWith(['--private'])

function webKitWith(flags: string[]): BrowserEngine {
  return {
    whyMissing: () =>
      whyMissing('webkit2gtk-driver', miniBrowser) ?? whyMissing('xvfb', () => found('which Xvfb')),
    async open(url, home) {
      const { kill, pid } = started(miniBrowser(), [...flags, url], await startDisplay(home))
      const killStorageProcess = async () => {
        const child = childNamed(pid, 'WebKitNetwork')!
        process.kill(child, 'SIGKILL')
        await expect.poll(() => childNamed(pid, 'WebKitNetwork')).not.toBe(child)
      }
      return { kill, killStorageProcess }
    },
  }
}

/** Starts WebKit's WebDriver server for one test. Returns its address, and the capabilities to ask it for. */
export async function startWebKitDriver(home: string) {
  const port = await freePort()
  started('WebKitWebDriver', ['--host=127.0.0.1', `--port=${port}`], await startDisplay(home))
  const url = `http://127.0.0.1:${port}`
  await expect.poll(async () => (await fetch(`${url}/status`)).ok).toBe(true)
  const browser = { binary: miniBrowser(), args: ['--automation'] }
  return { url, capabilities: { 'webkitgtk:browserOptions': browser } }
}

/** Starts a virtual display, and returns the environment in which WebKit uses it. */
async function startDisplay(home: string) {
  const screen = started('Xvfb', ['-displayfd', '1', '-nolisten', 'tcp'], {}, 'SIGTERM')
  const [display] = (await once(screen.output, 'data')) as [Buffer]
  return {
    HOME: home,
    DISPLAY: `:${String(display).trim()}`,
    NO_AT_BRIDGE: '1',
    // Containers have neither a graphics card nor the namespaces that the sandbox needs.
    WEBKIT_DISABLE_COMPOSITING_MODE: '1',
    WEBKIT_DISABLE_SANDBOX_THIS_IS_DANGEROUS: '1',
  }
}

function childNamed(parent: number, prefix: string): number | undefined {
  const stats = readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map((pid) => statOf(pid))
  const child = stats.find((stat) => new RegExp(`^\\d+ \\(${prefix}.*\\) . ${parent} `).test(stat))
  return child === undefined ? undefined : parseInt(child)
}

function statOf(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/stat`, 'utf8')
  } catch {
    // The process has ended since it was listed.
    return ''
  }
}

/** Starts a program in a process group of its own, which ends with the test. */
function started(command: string, args: string[], env: object, signal = 'SIGKILL') {
  const child = spawn(command, args, {
    env: { PATH: process.env['PATH'], ...env },
    stdio: ['ignore', 'pipe', 'ignore'],
    detached: true,
  })
  const exited = once(child, 'exit')
  const kill = async (): Promise<void> => {
    if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid!, signal)
    await exited
  }
  onTestFinished(kill)
  return { kill, pid: child.pid!, output: child.stdout.resume() }
}
