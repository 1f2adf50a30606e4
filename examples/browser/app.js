import { connect } from 'skerry/client'

// The browser keeps all items in IndexedDB, and queues writes there while it is offline.
const client = connect('/', { offline: 'shopping-list', keep: ['items/*'] })
const [status, failure, form, input, list, template] = document.querySelectorAll(
  'p, form, input, ul, template',
)

function showError(error) {
  failure.textContent = error.message
}

function row({ path, data }) {
  const item = document.importNode(template.content, true)
  const [bought, title, more, remove] = item.querySelectorAll('input, span, button')
  title.textContent = `${data.quantity} × ${data.name}`
  bought.checked = data.bought
  // `patch` and `add` merge with concurrent changes, which `set` would overwrite.
  bought.onchange = () => client.patch(path, { bought: bought.checked }).catch(showError)
  more.onclick = () => client.add(path, { quantity: 1 }).catch(showError)
  remove.onclick = () => client.delete(path).catch(showError)
  return item
}

form.onsubmit = (event) => {
  event.preventDefault()
  const item = { name: input.value, quantity: 1, bought: false }
  client.push('items/*', item).then(() => form.reset(), showError)
}

client.watch('items/*', (items) => list.replaceChildren(...items.map(row)), showError)
client.sync.subscribe(({ online, pending, refused }) => {
  status.textContent = `${online ? 'online' : 'offline'}, ${pending} unsent, ${refused.length} refused`
})
