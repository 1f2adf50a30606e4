// Three plugins read their sender from their options at each request. That is not documented, so mails.test.ts checks it.
import type { BetterAuthPlugin } from 'better-auth'
import { emailOTP, type EmailOTPOptions } from 'better-auth/plugins/email-otp'
import type { MailFailures } from './mail-failures.ts'
import type { Mailboxes } from './mailboxes.ts'
import { type AccountOptions, pluginIn } from './options.ts'

type Mail = (
  { readonly email: string } | { readonly user: { readonly id: string; readonly email: string } }
) & {
  /** The purpose of a one-time code. */
  readonly type?: string
  /** The team of an invitation. */
  readonly organization?: { readonly id: string }
}
type Sender = (mail: Mail, ...more: unknown[]) => unknown

/** Returns options whose functions that send mail report each outcome to `failures`, and keep the pace of `mailboxes`. */
export function watchingSenders(
  options: AccountOptions,
  failures: MailFailures,
  mailboxes: Mailboxes | undefined,
): AccountOptions {
  function watch(owner: object | undefined, name: string): void {
    const send = (owner as Partial<Record<string, Sender>> | undefined)?.[name]
    if (!owner || !send) return
    const watched: Sender = (mail, ...more) => {
      const recipient = 'email' in mail ? mail.email : mail.user.email
      const sendNow = async (): Promise<void> => {
        try {
          await send.call(owner, mail, ...more)
        } catch (error) {
          failures.failed(recipient, error)
          throw error
        }
        failures.sent()
      }
      const subject = 'user' in mail ? mail.user.id : mail.organization?.id
      const letter = { kind: `${name} ${mail.type ?? ''}`, subject, send: sendNow }
      return mailboxes ? mailboxes.post(recipient, letter) : sendNow()
    }
    Object.assign(owner, { [name]: watched })
  }

  function watchedCopy<Owner extends object | undefined>(owner: Owner, name: string): Owner {
    const copy = owner && { ...owner }
    watch(copy, name)
    return copy
  }

  /** This plugin copies its options when it is made, so the parts that send are made again. */
  function watchedCodes(plugin: BetterAuthPlugin): BetterAuthPlugin {
    const made = emailOTP(watchedCopy(plugin.options as EmailOTPOptions, 'sendVerificationOTP'))
    // An endpoint that the app has removed stays removed.
    const kept = Object.entries(made.endpoints).filter(([name]) => plugin.endpoints?.[name])
    const endpoints = { ...plugin.endpoints, ...Object.fromEntries(kept) }
    return { ...plugin, ...(made as BetterAuthPlugin), rateLimit: plugin.rateLimit, endpoints }
  }

  watch(pluginIn(options, 'organization')?.options, 'sendInvitationEmail')
  watch(pluginIn(options, 'magic-link')?.options, 'sendMagicLink')
  watch(pluginIn(options, 'two-factor')?.options?.['otpOptions'] as object | undefined, 'sendOTP')
  const { user } = options
  return {
    ...options,
    emailAndPassword: watchedCopy(options.emailAndPassword, 'sendResetPassword'),
    emailVerification: watchedCopy(options.emailVerification, 'sendVerificationEmail'),
    user: user && {
      ...user,
      changeEmail: watchedCopy(user.changeEmail, 'sendChangeEmailConfirmation'),
      deleteUser: watchedCopy(user.deleteUser, 'sendDeleteAccountVerification'),
    },
    plugins: options.plugins?.map((one) => (one.id === 'email-otp' ? watchedCodes(one) : one)),
  }
}
