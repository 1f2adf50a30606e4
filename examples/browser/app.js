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
  // Without a question, a double tap would also remove the next item, which moves under the finger.
  remove.onclick = () => confirm(`Remove ${data.name}?`) && client.delete(path).catch(showError)
  return item
}

form.onsubmit = (event) => {
  event.preventDefault()
  const item = { name: input.value.trim(), quantity: 1, bought: false }
  // Emptied at once, since the user may tap again or type on before the write is stored.
  form.reset()
  client.push('items/*', item).catch((error) => {
    input.value ||= item.name
    showError(error)
  })
}

client.watch('items/*', (items) => list.replaceChildren(...items.map(row)), showError)
client.sync.subscribe(({ online, pending, refused }) => {
  status.textContent = `${online ? 'online' : 'offline'}, ${pending} unsent, ${refused.length} refused`
})
