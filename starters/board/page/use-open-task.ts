import { useEffect, useState } from 'react'

/** Closing a task must save the field that is being edited. */
export const blur = () => document.querySelector<HTMLElement>(':focus')?.blur()

/** The open task is an entry of the browser's history, so Back closes it, and a reload opens it again. */
export function useOpenTask(team: string) {
  const [state, setState] = useState<{ team: string; id: string } | null>(history.state)
  useEffect(() => {
    function follow() {
      blur()
      setState(history.state)
    }
    addEventListener('popstate', follow)
    return () => removeEventListener('popstate', follow)
  }, [])
  return {
    id: state?.team === team ? state.id : undefined,
    open(id: string) {
      history.pushState({ team, id }, '')
      setState(history.state)
    },
    close: () => history.back(),
  }
}
