import { readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { defineConfig } from 'vitepress'
import llmstxt from 'vitepress-plugin-llms'

/** The path under which the site is served, such as `/skerry/` on GitHub Pages. */
const base = process.env.SITE_BASE ?? '/'

/** Makes the sidebar from the manual's index, which is the only table of contents. */
function readSidebar(index) {
  const parts = []
  let group
  for (const line of index.replaceAll('`', '').split('\n')) {
    const [, level, heading] = /^(##+) (.+)/.exec(line) ?? []
    const [, text, target] = /^- \[(.+?)\]\((.+?)\.md\)/.exec(line) ?? []
    if (level) {
      const siblings = level === '##' ? parts : parts.at(-1).items
      // VitePress opens the group of the current page.
      group = { text: heading, collapsed: true, items: [] }
      siblings.push(group)
    } else if (target) group.items.push({ text, link: posix.join('/docs', target) })
  }
  const reference = parts.pop()
  return [
    { text: 'Guides', items: parts },
    { text: reference.text, items: reference.items },
  ]
}

/** Gives headings the anchors that they have on GitHub. */
function slugify(heading) {
  return heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N}\s_-]/gu, '')
    .replaceAll(/\s/g, '-')
}

/** Ranks a page with the word in its title first, and chapters above the reference. It runs in the browser. */
function boostDocument(id, term, { title, titles }) {
  const isInPageTitle = titles.length === 0 && title.toLowerCase().includes(term)
  const isForLookUp = !id.includes('/docs/') || /\/(reference|coming-from)\//.test(id)
  return (isInPageTitle ? 2 : 1) * (isForLookUp ? 0.4 : 1)
}

/** Keeps an error code, such as SKERRY_NOT_FOUND, as one word. It runs in the browser too. */
function tokenize(text) {
  return text.match(/[\p{L}\p{N}_]+/gu) ?? []
}

/** Allows a typo only in longer words, or "seed" would find "feed". It runs in the browser. */
function fuzzy(term) {
  return term.length > 5 ? 0.2 : false
}

const sidebar = readSidebar(readFileSync(new URL('../../docs/README.md', import.meta.url), 'utf8'))

export default defineConfig({
  title: 'Skerry',
  description: 'An offline-first JSON database for Node.js and browsers',
  base,
  srcDir: '.pages',
  outDir: 'dist',
  cacheDir: 'node_modules/.cache/vitepress',
  head: [['link', { rel: 'icon', href: `${base}icon.svg` }]],
  metaChunk: true,
  vite: {
    // The search index is one large chunk, which loads only when the search opens.
    build: { chunkSizeWarningLimit: 2000 },
    plugins: [llmstxt({ includeUnlistedPages: false })],
  },
  // The manual has the reader open nodes on their own machine.
  ignoreDeadLinks: 'localhostLinks',
  markdown: {
    attrs: { disable: true },
    anchor: { slugify },
    languageAlias: { caddyfile: 'nginx' },
  },
  themeConfig: {
    logo: '/icon.svg',
    nav: [
      { text: 'Get started', link: '/docs/start' },
      { text: 'Contents', link: '/docs/README' },
    ],
    sidebar,
    outline: [2, 3],
    search: {
      provider: 'local',
      options: {
        detailedView: true,
        miniSearch: {
          options: { tokenize },
          searchOptions: { combineWith: 'AND', fuzzy, boostDocument },
        },
        // The index repeats the titles of all pages, and the changelog their subjects.
        _render: (markdown, env, renderer) => {
          const html = renderer.render(markdown, env)
          const isLeftOut = /^(docs\/README|CHANGELOG)\.md$/.test(env.relativePath)
          return isLeftOut || env.frontmatter?.search === false ? '' : html
        },
      },
    },
  },
})
