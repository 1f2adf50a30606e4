import { execFile } from 'node:child_process'
import { readFileSync, rmSync } from 'node:fs'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { datedBackups } from '../../src/features/backup/server/rotation.ts'
import { Browser, shareChromium, whyNoChromium } from '../browser/chromium.ts'
import { MAIN } from '../cli/command.ts'
import { freePort } from '../support/free-port.ts'
import { newProject, signIn, start } from './project.ts'

shareChromium()

const PATIENCE = { timeout: 90_000 }

test(
  "in Chromium: after the loss of its data folder, the README's steps bring back a board, its users and today's work",
  { timeout: 300_000 },
  async (context) => {
    const why = whyNoChromium()
    if (why !== undefined) context.skip(why)
    const [cwd, port] = [await newProject('board'), { PORT: String(await freePort()) }]
    const { link, kill } = await start(cwd, port)
    const passwords = readFileSync(`${cwd}/data/passwords.txt`, 'utf8').split(/\s/)
    const passwordOf = (name: string) => passwords[passwords.indexOf(name) + 1]
    const visit = async (name: string) => {
      const browser = await Browser.open()
      browser.context.setDefaultTimeout(PATIENCE.timeout)
      const page = await browser.visit(link)
      await signIn(page, name, passwordOf(name))
      return page
    }
    const shell = (code: string) => {
      const script = `npx() { shift; "${process.execPath}" "${MAIN}" "$@"; }\n${code}`
      const env = { ...process.env, SKERRY_URL: link }
      return promisify(execFile)('bash', ['-ec', script], { cwd, env })
    }
    const steps = readFileSync(`${cwd}/README.md`, 'utf8').split('## Backups')[1]!
    const [restore, recover] = Array.from(
      steps.matchAll(/```bash\n(.*?)```/gs),
      (found) => found[1],
    )

    await expect.poll(() => datedBackups(`${cwd}/backups`), PATIENCE).toHaveLength(1)
    const [backup] = await datedBackups(`${cwd}/backups`)
    const ada = await visit('ada')
    await ada.getByLabel('Add a task').first().fill('Work of today')
    await ada.keyboard.press('Enter')
    await ada.getByText('Work of today').waitFor()
    await ada.getByText(/^Online$/).waitFor()
    await kill()
    rmSync(`${cwd}/data`, { recursive: true })

    const { stderr } = await shell(restore!.replace('FOLDER', backup!.name))
    expect(stderr).toContain('old passwords work again')
    await start(cwd, port)
    await ada.reload()
    await signIn(ada, 'ada', passwordOf('ada'))
    await ada.getByText(/^Online$/).waitFor()
    const bob = await visit('bob')
    await bob.getByText('Pick a typeface').waitFor()
    expect(await bob.getByText('Work of today').count()).toBe(0)
    await ada.getByText('Work of today').waitFor({ state: 'detached' })

    const { stdout } = await shell(recover!)
    expect(stdout).toMatch(/added\s+teams\/design\/tasks\/.*All is well/s)
    for (const page of [ada, bob]) await page.getByText('Work of today').waitFor()
  },
)
