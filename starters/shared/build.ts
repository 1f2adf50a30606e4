// `npm run build` bundles the page into `dist`, and the production start into `build`.
import { build, type BuildOptions } from 'esbuild'
import manifest from './package.json' with { type: 'json' }

export const PAGE: BuildOptions = {
  entryPoints: ['index.html', 'main.tsx', 'style.css', 'icon.svg'].map((name) => `page/${name}`),
  loader: { '.html': 'copy', '.svg': 'copy' },
  // `skerry devices` shows which version each device runs.
  define: { APP_VERSION: JSON.stringify(manifest.version) },
  outdir: 'dist',
  bundle: true,
  minify: true,
  format: 'esm',
}

const SERVER: BuildOptions = {
  entryPoints: ['production.ts'],
  outdir: 'build',
  bundle: true,
  packages: 'external',
  platform: 'node',
  format: 'esm',
}

if (process.argv.includes('--production')) await Promise.all([build(PAGE), build(SERVER)])
