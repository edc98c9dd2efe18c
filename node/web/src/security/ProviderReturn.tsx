// The page to which a browser returns from a log-in provider, with a ticket in a cookie or with `?error=`.
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { Refusal } from 'roost-sdk';
import { logInByIdentity } from '../account';
import { go, resumeReading } from '../address';
import { useSite } from '../moderation/site';
import { Perched } from '../parts/Bird';
import { Problem } from '../parts/Problem';
import { me } from '../state';
import { texts as common } from '../texts';
import { useTitle } from '../title';
import { AccountPassword, confirmIdentity, temporaryPassword } from './AccountPassword';
import { CodeField, Form } from './fields';
import { usePasswordStatus } from './password';
import { isLinkPending, linkIdentity } from './providers';
import { texts } from './texts';

const SETTINGS = '/settings/security';

const Back = () => (
  <a class="button" href={me.value ? SETTINGS : '/login'}>
    {me.value ? common.value.security : texts.value.backToLogIn}
  </a>
);

const Unlinked = () => {
  const said = texts.value;
  const mode = useSite().value.value?.registration;
  useEffect(() => {
    isLinkPending.value = true;
  }, []);
  return (
    <>
      <p role="status">{mode === 'closed' ? said.unlinkedClosed : said.unlinked}</p>
      <a class="button primary" href="/login">
        {common.value.logIn}
      </a>
      {mode !== 'closed' && (
        <a class="button" href="/join">
          {common.value.join}
        </a>
      )}
    </>
  );
};

const LogIn = () => {
  const refusal = useSignal<unknown>(null);
  const logIn = (code?: string) => logInByIdentity(code).then(resumeReading);
  useEffect(() => {
    logIn().catch((reason) => {
      refusal.value = reason;
    });
  }, []);
  if (!refusal.value) return <p role="status">{texts.value.loggingIn}</p>;
  const code = refusal.value instanceof Refusal && refusal.value.code;
  if (code === 'identity_unlinked') return <Unlinked />;
  if (code === 'second_factor_required') {
    return (
      <Form action={common.value.logIn} onSend={(field) => logIn(field('code'))} onCancel={() => go('/login')}>
        <CodeField />
      </Form>
    );
  }
  return (
    <>
      <Problem error={refusal.value} />
      <Back />
    </>
  );
};

const Confirm = () => {
  const refusal = useSignal<unknown>(null);
  useEffect(() => {
    confirmIdentity().then(
      (path) => go(path ?? SETTINGS),
      (reason) => {
        refusal.value = reason;
      },
    );
  }, []);
  if (!refusal.value) return <p role="status">{texts.value.loggingIn}</p>;
  return (
    <>
      <Problem error={refusal.value} />
      <Back />
    </>
  );
};

const Link = ({ handle }: { handle: string }) => {
  const { value, error } = usePasswordStatus();
  if (!value.value && !error.value) return null;
  const hasPassword = value.value?.has_password !== false;
  if (!hasPassword && !temporaryPassword()) return <Confirm />;
  return (
    <Form
      action={texts.value.link}
      onSend={(field) => linkIdentity(field('password')).then(() => go(SETTINGS))}
      onCancel={() => go(SETTINGS)}
    >
      {hasPassword && <p>{texts.value.linkMore(handle)}</p>}
      <AccountPassword />
    </Form>
  );
};

const Failure = ({ code }: { code: string }) => {
  const said = texts.value.providerErrors;
  return (
    <>
      <p class="wrong" role="alert">
        {code === 'provider_denied' || code === 'provider_state' ? said[code] : said.provider_failed}
      </p>
      <Back />
    </>
  );
};

const Step = () => {
  const error = new URLSearchParams(location.search).get('error');
  if (error) return <Failure code={error} />;
  if (me.value === undefined) return null;
  return me.value ? <Link handle={me.value.handle} /> : <LogIn />;
};

export const ProviderReturn = () => {
  useTitle(texts.value.providerTitle);
  return (
    <div class="account">
      <header>
        <Perched />
        <h1>{texts.value.providerTitle}</h1>
      </header>
      <Step />
    </div>
  );
};
