import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { call } from '../api/client';
import { useMailSupport } from '../notifications/mail';
import { Perched } from '../parts/Bird';
import { NewPassword } from '../parts/fields';
import { texts as common } from '../texts';
import { useTitle } from '../title';
import { Form } from './fields';
import { texts } from './texts';

const TOKEN = /^[0-9a-z]{90}$/;

/** Asks for a mail with a reset link. */
export const ForgotPassword = () => {
  const isSent = useSignal(false);
  const said = texts.value;
  const mail = useMailSupport();
  const intro = mail && (mail.sends_reset_links ? said.forgotMore : said.noMailServer);
  const send = async (field: (name: string) => string) => {
    await call('post', '/v2/reset-links', { body: { account: field('account') } });
    isSent.value = true;
  };
  return (
    <Frame title={common.value.forgotPassword} status={isSent.value ? said.linkSent : (intro ?? '')}>
      {mail?.sends_reset_links && !isSent.value && (
        <Form action={said.sendLink} onSend={send}>
          <label class="field">
            {said.handleOrAddress}
            <input name="account" autocomplete="username" autocapitalize="none" spellcheck={false} required />
          </label>
        </Form>
      )}
      <p class="other">
        <a href="/reset-code">{said.hasResetCode}</a>
      </p>
      <p class="other">
        <a href="/login">{common.value.logIn}</a>
      </p>
    </Frame>
  );
};

/** The page that a reset link opens. The token is the fragment of its address. */
export const ResetPassword = () => {
  const isDone = useSignal(false);
  const said = texts.value;
  const send = async (field: (name: string) => string) => {
    const body = { token: location.hash.slice(1), password: field('password') };
    await call('post', '/v2/reset-links/redemption', { body });
    history.replaceState(history.state, '', location.pathname);
    isDone.value = true;
  };
  if (isDone.value) {
    return (
      <Frame title={said.newPassword} status={said.passwordSet}>
        <a class="button primary" href="/login">
          {common.value.logIn}
        </a>
      </Frame>
    );
  }
  const hasToken = TOKEN.test(location.hash.slice(1));
  return (
    <Frame title={said.newPassword} status={hasToken ? said.resetMore : said.linkBroken}>
      {hasToken && (
        <Form action={said.setPassword} onSend={send}>
          <NewPassword label={said.newPassword} />
        </Form>
      )}
      <p class="other">
        <a href="/forgot-password">{said.anotherLink}</a>
      </p>
    </Frame>
  );
};

const Frame = ({ title, status, children }: { title: string; status: string; children: ComponentChildren }) => {
  useTitle(title);
  return (
    <div class="account">
      <header>
        <Perched />
        <h1>{title}</h1>
        <p role="status">{status}</p>
      </header>
      {children}
    </div>
  );
};
