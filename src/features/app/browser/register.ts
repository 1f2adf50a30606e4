// The script added to each page of a hosted web app. It installs the service worker, tells the worker the page's app
// version, and polls for updates.

const { src, dataset } = document.currentScript as HTMLScriptElement
const { release } = dataset
const workers = navigator.serviceWorker as ServiceWorkerContainer | undefined

async function look(workers: ServiceWorkerContainer): Promise<void> {
  const url = new URL('worker.js', src)
  const registration = await workers.register(url, { scope: new URL('..', src).href })
  const tell = () =>
    (registration.active ?? registration.waiting ?? registration.installing)?.postMessage(release)
  const followUpdate = () => registration.installing?.addEventListener('statechange', tell)
  registration.onupdatefound = followUpdate
  followUpdate()
  tell()
  await registration.update().catch(async () => {
    // The node answers so once it runs without an app.
    if ((await fetch(url)).status === 410) await registration.unregister()
  })
}

if (workers) {
  workers.onmessage = ({ data }) => {
    if (data !== release) dispatchEvent(new Event('skerry:update'))
  }
  // A node that is away is asked again the next time.
  const tryToLook = () => void look(workers).catch(() => undefined)
  setInterval(tryToLook, 60_000)
  for (const event of ['pageshow', 'focus', 'online']) addEventListener(event, tryToLook)
} else console.warn('Skerry: this page opens offline only over HTTPS or on localhost')
