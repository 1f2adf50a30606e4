// The page of client/offline/room.long.test.ts: a till in Vue that keeps its articles.
import { createApp, defineComponent, h, type PropType } from 'vue'
import { connect, type Entry, type FileReference } from '../../../src/client.ts'
import { useCount, useFile, useSync, useWatch } from '../../../src/vue.ts'

declare const location: { hash: string }

type Article = { photo?: FileReference }

const client = connect(location.hash.slice(1), { offline: true, keep: ['articles/*'] })
Object.assign(globalThis, { client })

const Picture = defineComponent({
  props: { article: { type: Object as PropType<Entry<Article>>, required: true } },
  setup(props) {
    const { url } = useFile(
      client,
      () => props.article.path,
      () => props.article.data.photo,
    )
    return () => h('a', { href: url.value })
  },
})

createApp({
  setup() {
    const { value: articles } = useWatch<Article>(client, 'articles/*', { limit: 1 })
    const { noRoomFor } = useSync(client)
    const { value: sold } = useCount(client, 'sales/*')
    return () => [
      h('output', sold.value?.count),
      h('p', noRoomFor.value.join()),
      articles.value?.map((article) => h(Picture, { article })),
    ]
  },
}).mount('#root')
