import type { Page } from 'playwright-core'
import { expect } from 'vitest'
import { type Browser, storedText } from '../browser/chromium.ts'
import { answerDialogs } from '../browser/phone.ts'
import type { Mailbox } from '../support/mail-server.ts'

export const PATIENCE = { timeout: 90_000 }

const PASSWORD = 'a long password'

/** A user of the chat starter, in a browser of their own. */
export class ChatUser {
  readonly browser: Browser
  readonly name: string
  readonly email: string
  page!: Page

  constructor(browser: Browser, name: string) {
    browser.context.setDefaultTimeout(PATIENCE.timeout)
    this.browser = browser
    this.name = name
    this.email = `${name.toLowerCase()}@example.com`
  }

  /** Opens a link in a new tab, and closes the former one. */
  async open(link: string): Promise<void> {
    await this.page?.close()
    this.page = await this.browser.visit(link)
    answerDialogs(this.page, this.browser.failures)
  }

  press(name: string): Promise<void> {
    return this.page.getByRole('button', { name, exact: true }).first().click()
  }

  shows(text: string | RegExp): Promise<void> {
    return this.page.getByText(text).first().waitFor({ state: 'attached' })
  }

  texts(selector: string) {
    return expect.poll(() => this.page.locator(selector).allTextContents(), PATIENCE)
  }

  /** Signs up as far as the mail. */
  async register(): Promise<void> {
    await this.press('Create an account')
    await this.page.getByLabel('Your name').fill(this.name)
    await this.#submit('Sign up', PASSWORD)
    await this.shows('Check your mail')
  }

  async signUp(mailbox: Mailbox): Promise<void> {
    await this.register()
    await this.open(await mailbox(this.email))
    await this.shows(/^Online$/)
  }

  signIn(password = PASSWORD): Promise<void> {
    return this.#submit('Sign in', password)
  }

  async #submit(button: string, password: string): Promise<void> {
    await this.page.getByLabel('E-mail').fill(this.email)
    await this.page.getByLabel('Password').fill(password)
    await this.press(button)
  }

  /** Resolves to the id of the new group. */
  async createGroup(name: string): Promise<string> {
    await this.press('+ New group')
    await this.page.getByLabel('Name of the group').fill(name)
    await this.press('Create')
    await this.texts('main h2').toEqual([name])
    return new URL(this.page.url()).hash.slice(1)
  }

  openGroup(name: string): Promise<void> {
    return this.page.getByRole('link', { name }).click()
  }

  async inviteLink(): Promise<string> {
    await this.press('Members')
    await this.press('Invite by a link')
    const link = await this.page.getByLabel('Whoever has this link').inputValue()
    await this.press('Close')
    return link
  }

  async write(text: string): Promise<void> {
    await this.page.getByLabel('Message').fill(text)
    await this.page.keyboard.press('Enter')
  }

  /** Writes a message, and waits until the node has it. */
  async say(text: string): Promise<void> {
    await this.write(text)
    await this.page.locator('.message:not(.unsent)', { hasText: text }).waitFor()
  }

  async deleteAccount(): Promise<void> {
    await this.press('Account')
    await this.press('Delete account')
    await this.page.getByLabel('Password').fill(PASSWORD)
    await this.press('Delete')
    await this.page.getByRole('heading', { name: 'Sign in' }).waitFor()
  }

  /** All that this browser's IndexedDB holds, as text. */
  stored(): Promise<string> {
    return storedText(this.page)
  }
}
