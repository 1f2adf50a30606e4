/*! With Preact: MIT License, Copyright (c) 2015-present Jason Miller */
import { render } from 'preact'
import { App } from './app.tsx'
import { PasswordPage } from './users/password.tsx'
import './style.css'
import './fleet/fleet.css'
import './past/past.css'
import './data/data.css'
import './users/users.css'

const Page = location.pathname.endsWith('/_skerry/password') ? PasswordPage : App

render(<Page />, document.getElementById('root')!)
