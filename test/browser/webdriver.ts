import { scratchDir } from '../cli/command.ts'
import { startWebKitDriver } from './engines.ts'

/** How long a search waits for its element to appear. */
const FIND_TIMEOUT_MS = 60_000

/** A page in WebKit, driven by W3C WebDriver. This also works where a page's policy forbids scripts of a test. */
export class WebKitPage {
  readonly #session: string

  constructor(session: string) {
    this.#session = session
  }

  /** Opens a page in a browser that ends with the test. */
  static async open(url: string): Promise<WebKitPage> {
    const driver = await startWebKitDriver(scratchDir())
    const alwaysMatch = { ...driver.capabilities, timeouts: { implicit: FIND_TIMEOUT_MS } }
    const { sessionId } = await post<{ sessionId: string }>(`${driver.url}/session`, {
      capabilities: { alwaysMatch },
    })
    const session = `${driver.url}/session/${sessionId}`
    await post(`${session}/url`, { url })
    return new WebKitPage(session)
  }

  /** Waits for an element, and returns its address at the driver. */
  async find(xpath: string): Promise<string> {
    const found = await post<object>(`${this.#session}/element`, { using: 'xpath', value: xpath })
    return `${this.#session}/element/${String(Object.values(found)[0])}`
  }

  async click(xpath: string): Promise<void> {
    await post(`${await this.find(xpath)}/click`, {})
  }

  /** Types at the end of an input's text. */
  async type(xpath: string, text: string): Promise<void> {
    await post(`${await this.find(xpath)}/value`, { text })
  }
}

async function post<T>(url: string, body: object): Promise<T> {
  const answer = await fetch(url, { method: 'POST', body: JSON.stringify(body) })
  const { value } = (await answer.json()) as { value: T }
  if (!answer.ok) throw new Error(`${JSON.stringify(body)} failed: ${JSON.stringify(value)}`)
  return value
}
