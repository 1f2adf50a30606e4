import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { request } from 'node:https'
import { promisify } from 'node:util'
import { beforeEach, expect, test } from 'vitest'
import { Browser, shareChromium, whyNoChromium } from '../browser/chromium.ts'
import { containing } from '../server/logbook.ts'
import { whyNoS3 } from '../support/s3-server.ts'
import { ChatUser, PATIENCE } from './chat-user.ts'
import { deploy, hasCaddy, step } from './production.ts'
import { signIn } from './project.ts'

shareChromium()

beforeEach((context) => {
  const why = hasCaddy() ? (whyNoChromium() ?? whyNoS3()) : 'Caddy is not installed'
  if (why !== undefined) context.skip(why)
})

const TIMEOUT = { timeout: 400_000 }
const MESSAGES = '.message p'
const RECOVERY = step('recover --devices')

type App = Awaited<ReturnType<typeof deploy>>

const openBrowser = () => Browser.open({ ignoreHTTPSErrors: true })

/** Checks the backup, and cuts the bucket off. The result kills the app, restores it, and starts it again. */
async function backUp({ shell, start, stop, proxyLog, bucketLine }: App) {
  expect((await shell(step('backup --now'))).stdout).toContain('All is well')
  bucketLine.cut()
  return async () => {
    await stop('SIGKILL')
    bucketLine.heal()
    // The open pages try to reconnect, each with its token.
    await expect.poll(proxyLog, PATIENCE).toContain('"status":502')
    expect(proxyLog()).not.toContain('bearer')
    await shell(step('skerry restore'))
    await start()
  }
}

/** Posts a wrong password through Caddy, from one loopback address, and claims to forward another. */
async function tryPassword({ url, cert }: App, localAddress: string, claimed: string) {
  const headers = { origin: url, 'content-type': 'application/json', 'x-forwarded-for': claimed }
  const options = { method: 'POST', headers, ca: cert, localAddress, family: 4, agent: false }
  const sent = request(`${url}/_skerry/auth/sign-in/email`, options)
  sent.end(JSON.stringify({ email: 'nobody@example.com', password: 'a wrong password' }))
  const [answer] = (await once(sent, 'response')) as [IncomingMessage]
  return answer.resume().statusCode
}

test(
  "behind Caddy: the manual's steps restore a chat, with two users' newer messages and a newer group",
  TIMEOUT,
  async () => {
    const app = await deploy('chat')
    const { shell, url } = app
    const ada = new ChatUser(await openBrowser(), 'Ada')
    const bob = new ChatUser(await openBrowser(), 'Bob')
    for (const user of [ada, bob]) {
      await user.open(url)
      await user.signUp(app.mailbox)
    }
    const invite = async (owner: ChatUser, guest: ChatUser, name: string) => {
      await guest.open(await owner.inviteLink())
      await guest.press('Join')
      await guest.texts('main h2').toEqual([name])
    }
    const talk = async (...texts: string[]) => {
      for (const text of texts) {
        await (text.startsWith('Ada') ? ada : bob).say(text)
        for (const user of [ada, bob]) await user.page.locator(MESSAGES).getByText(text).waitFor()
      }
      for (const user of [ada, bob]) {
        // Leaving the group saves the read mark, which would otherwise follow within seconds.
        await user.page.evaluate('location.hash = ""')
        await user.texts('main h2').toEqual([])
        await user.texts('mark').toEqual([])
        await user.shows(/^Online$/)
        await user.page.goBack()
      }
    }
    const crew = await ada.createGroup('Crew')
    await invite(ada, bob, 'Crew')
    await talk('Ada 1', 'Bob 2')
    const restore = await backUp(app)
    await talk('Bob 3', 'Ada 4', 'Bob 5', 'Ada 6')
    const newer = await bob.createGroup('Newer')
    await invite(bob, ada, 'Newer')
    await talk('Ada 7', 'Bob 8')
    const stored = async (group: string) => {
      const { stdout } = await shell(`skerry list 'groups/${group}/messages/*' --json`)
      return (JSON.parse(stdout) as { data: { text: string } }[]).map(({ data }) => data)
    }
    const ledger = [await stored(crew), await stored(newer)]
    expect(ledger.map(({ length }) => length)).toEqual([6, 2])

    await ada.page.getByLabel('Message').fill('A draft')
    await restore()
    for (const user of [ada, bob]) {
      await user.page.reload()
      await user.shows('Your session has ended')
      await user.signIn()
      await user.shows('The server has lost recent messages')
      await user.openGroup('Crew')
      await user.texts(MESSAGES).toEqual(['Ada 1', 'Bob 2'])
    }
    const { stdout: listing } = await shell('skerry recover --devices --dry-run')
    expect(listing).toContain(`skipped\tgroups/${newer}/messages/`)
    expect(listing).not.toContain(`skipped\tgroups/${crew}/`)
    await shell(`skerry account restore-team ${newer} --owner ${bob.email}`)
    await bob.openGroup('Group')
    await invite(bob, ada, 'Group')
    for (const user of [ada, bob]) await user.shows(/^Online$/)
    expect(await ada.page.getByLabel('Message').inputValue()).toBe('A draft')

    const { stdout } = await shell(RECOVERY)
    expect(stdout).toContain('All is well')
    expect([await stored(crew), await stored(newer)]).toEqual(ledger)
    for (const user of [ada, bob]) {
      await user.openGroup('Newer')
      await user.texts(MESSAGES).toEqual(['Ada 7', 'Bob 8'])
      await user.openGroup('Crew')
      await user.texts(MESSAGES).toEqual(['Ada 1', 'Bob 2', 'Bob 3', 'Ada 4', 'Bob 5', 'Ada 6'])
      await user.texts('.notices p').toEqual([])
    }
    await ada.texts('.message b').toEqual(['Bob', 'Bob'])
    expect((await shell('skerry devices')).stdout).toContain('1.0.0')

    const tries = [1, 2, 3, 4, 5, 6].map((at) => tryPassword(app, '127.0.0.2', `10.0.0.${at}`))
    expect(await Promise.all(tries)).toContain(429)
    expect(await tryPassword(app, '127.0.0.3', '127.0.0.2')).toBe(401)
    expect(app.log()).not.toMatch(/token=|verify-email|join=|owner-secret/)
    const warnings = app.log().match(/^.*"level":[45]0.*$/gm) ?? []
    expect(warnings.filter((line) => !line.includes('s3://'))).toEqual([])
    expect([...ada.browser.failures, ...bob.browser.failures]).toEqual([])

    const settings = readFileSync(`${app.cwd}/.env`, 'utf8').trim().split('\n')
    for (const line of settings.filter((each) => !/^(PORT|SKERRY_URL|AWS_\w+)=/.test(each))) {
      const [name] = line.split('=')
      const args = ['--env-file=.env', 'build/production.js']
      const options = { cwd: app.cwd, env: { [name!]: '' } }
      await expect(promisify(execFile)(process.execPath, args, options)).rejects.toMatchObject({
        code: 1,
        stderr: expect.stringMatching(`^Set ${name} to `) as string,
      })
    }
    // A byte order mark hides a setting in the first line, and does no harm before a comment.
    for (const [start, error] of [
      ['\uFEFF', 'without a byte order mark'],
      ['\uFEFF# Settings\r\n', 'Set SMTP_URL to'],
    ] as const) {
      writeFileSync(`${app.cwd}/marked.env`, `${start}AUTH_SECRET=${'x'.repeat(32)}\r\n`)
      const args = ['--env-file=marked.env', 'build/production.js']
      const starting = promisify(execFile)(process.execPath, args, { cwd: app.cwd, env: {} })
      await expect(starting).rejects.toMatchObject({ stderr: containing(error) })
    }
  },
)

test(
  "behind Caddy: the manual's steps start a board without samples, and restore its users and tasks",
  TIMEOUT,
  async () => {
    const app = await deploy('board')
    const { shell, url } = app
    const { stdout: empty } = await shell(`skerry list 'teams/*/tasks/*' --json
      skerry person list --token-file "$DATA_DIR/tokens.json"`)
    expect(empty).not.toMatch(/design|manager/)
    await shell(`echo a long password | ${step('person add').trim()} --password-stdin`)
    const browser = await openBrowser()
    browser.context.setDefaultTimeout(PATIENCE.timeout)
    const page = await browser.visit(url)
    // The node reloads its token file within two seconds.
    const status = async () => JSON.parse((await shell('skerry status --json')).stdout) as unknown
    await expect.poll(status, PATIENCE).toMatchObject({ people: { count: 1 } })
    await signIn(page, 'ada', 'a long password')
    const add = async (title: string) => {
      await page.getByLabel('Add a task').first().fill(title)
      await page.keyboard.press('Enter')
      await page.locator('.card:not(.pending)', { hasText: title }).waitFor()
    }
    await add('Of yesterday')
    const restore = await backUp(app)
    await add('Of today')

    await restore()
    await page.reload()
    await signIn(page, 'ada', 'a long password')
    await page.getByText(/^Online$/).waitFor()
    await page.getByText('Of yesterday').waitFor()
    await page.getByText('Of today').waitFor({ state: 'detached' })
    const { stdout } = await shell(RECOVERY)
    expect(stdout).toMatch(/added\s+teams\/design\/tasks\/.*All is well/s)
    await page.getByText('Of today').waitFor()
    expect((await shell('skerry devices')).stdout).toContain('1.0.0')
    expect(browser.failures).toEqual([])
  },
)
