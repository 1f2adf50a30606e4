/*! With Preact: MIT License, Copyright (c) 2015-present Jason Miller */
import { render } from 'preact'
import { App } from './app.tsx'
import { OnDemand } from './on-demand.tsx'
import './style.css'
import './fleet/fleet.css'
import './past/past.css'
import './data/data.css'
import './users/users.css'
import './overview/overview.css'
import './accounts/accounts.css'
import './tasks/tasks.css'

const page = location.pathname.endsWith('/_skerry/password') ? (
  <OnDemand>{({ PasswordPage }) => <PasswordPage />}</OnDemand>
) : (
  <App />
)

render(page, document.getElementById('root')!)
