import { connect, type FileReference } from '../../../src/client.ts'

// The page of engines.long.test.ts. It takes its calls over a socket, so the browser needs no driver.

const page = globalThis as unknown as {
  location: { hash: string; reload(): void }
  navigator: { serviceWorker: { controller: unknown } }
  Image: new () => { src: string; decode(): Promise<void>; naturalWidth: number }
  WebSocket: new (url: string) => {
    onmessage(event: { data: string }): void
    send(text: string): void
  }
}

const client = connect('/', { offline: 'till', keep: ['stock/*'] })

const driver = {
  state: async () => {
    const { online, pending, complete, files } = client.sync.state
    const isCached = page.navigator.serviceWorker.controller !== null
    return { online, pending, complete, unsentFiles: files.unsent, isCached }
  },
  sell: async (path: string, png: number[]) => {
    const receipt = await client.files.put(new Blob([new Uint8Array(png)], { type: 'image/png' }))
    const [sale] = await client.batch([
      { op: 'set', path, data: receipt },
      { op: 'add', path: 'stock/lamp', data: { left: -1 } },
    ])
    return sale!.outcome
  },
  stock: () => client.list('stock/*'),
  /** Shows the receipt of a sale, and resolves to its width. */
  show: async (path: string) => {
    const image = new page.Image()
    image.src = await client.files.url(path, (await client.get<FileReference>(path))!.data)
    await image.decode()
    return image.naturalWidth
  },
  reload: async () => void setTimeout(() => page.location.reload()),
}

export type TillDriver = typeof driver

const socket = new page.WebSocket(`ws://127.0.0.1:${page.location.hash.slice(1)}`)
socket.onmessage = ({ data }) => {
  const [name, ...given] = JSON.parse(data) as [keyof TillDriver, never, never]
  void driver[name](...given).then(
    (value) => socket.send(JSON.stringify({ value })),
    (error: unknown) => socket.send(JSON.stringify({ error: String(error) })),
  )
}
