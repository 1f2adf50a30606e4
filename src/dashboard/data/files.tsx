import { useEffect, useMemo, useState } from 'preact/hooks'
import type { ClientError } from '../../client.ts'
import { type FileReference, filesIn, referencesIn } from '../../core/file.ts'
import { sizeWords } from '../../core/fleet/format.ts'
import type { Session } from '../session.ts'

/** The pictures that load by themselves. Others wait for a click, since they may have to cross a thin link. */
const EAGER = { count: 12, bytes: 10_000_000 }
const MAX_SHOWN = 100

interface Place {
  readonly session: Session
  readonly path: string
}

/** Shows the pictures that an entry refers to, and offers its files for saving. */
export function Files({ data, ...place }: Place & { data: string }) {
  const files = useMemo(
    () => (filesIn(data).length > 0 ? referencesIn(JSON.parse(data)) : []),
    [data],
  )
  if (files.length === 0) return null
  return (
    <div class="files">
      {files.slice(0, MAX_SHOWN).map((file, at) => (
        <File
          key={`${place.path} ${at} ${file.$file}`}
          {...place}
          file={file}
          isEarly={at < EAGER.count}
        />
      ))}
    </div>
  )
}

function File({ session, path, file, isEarly }: Place & { file: FileReference; isEarly: boolean }) {
  const isPicture = file.type.startsWith('image/')
  const [tries, setTries] = useState(isPicture && isEarly && file.size <= EAGER.bytes ? 1 : 0)
  const [{ url, error }, setLoaded] = useState<{ url?: string; error?: ClientError }>({})
  useEffect(() => {
    if (tries === 0) return undefined
    setLoaded({})
    const loading = session.client.files.url(path, file).then(
      (url) => ({ url }),
      (error: ClientError) => ({ error }),
    )
    void loading.then(setLoaded)
    return () => void loading.then((loaded) => 'url' in loaded && URL.revokeObjectURL(loaded.url))
  }, [session, tries])
  const name = file.$file.slice(0, 12)
  return (
    <figure>
      {url && isPicture && <img src={url} alt={`Picture ${name}`} />}
      <figcaption>
        <span class="quiet">
          {file.type}, {sizeWords(file.size)}
        </span>
        {error && (
          <span>{error.code === 'SKERRY_FILE_NOT_HERE' ? 'Not here yet' : error.message}</span>
        )}
        {url ? (
          <a href={url} download={file.name ?? name}>
            Save
          </a>
        ) : tries > 0 && !error ? (
          <span class="quiet">Loading…</span>
        ) : (
          <button type="button" onClick={() => setTries(tries + 1)}>
            Load
          </button>
        )}
      </figcaption>
    </figure>
  )
}
