// The password of the account that is logged in. An account without one gets a temporary password by a visit to its provider.
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { call } from '../api/client';
import { CurrentPassword } from '../parts/fields';
import { useLoaded } from '../parts/useLoaded';
import { me } from '../state';
import { useLacksPassword } from './password';
import { ProviderButton, useProviders } from './providers';
import { texts } from './texts';

/** Keys in the storage of this tab, which outlasts the visit to a provider. */
const [TEMPORARY, RETURN_PATH] = ['temporary-password', 'confirming-for'];
/** Two minutes less than the server allows: time to send the form. */
const TEMPORARY_MS = 8 * 60_000;

/** The open form of a section. It outlasts the visit to a provider, but not a move to another page of the app. */
export function useOpenForm<Form>(section: string) {
  const key = `open-form ${section}`;
  const open = useSignal((temporaryPassword() && sessionStorage.getItem(key)) as Form | null);
  useEffect(() => {
    if (typeof open.value === 'string') sessionStorage.setItem(key, open.value);
    else sessionStorage.removeItem(key);
    return () => sessionStorage.removeItem(key);
  }, [open.value]);
  return open;
}

export function temporaryPassword(): string | null {
  const kept = JSON.parse(sessionStorage.getItem(TEMPORARY) ?? 'null');
  return kept && kept.user === me.value?.user && Date.now() < kept.until ? kept.password : null;
}

/** Trades the ticket for a temporary password, and yields the page that has asked for it. */
export async function confirmIdentity() {
  const { password } = await call('post', '/v2/me/temporary-password');
  const until = Date.now() + TEMPORARY_MS;
  sessionStorage.setItem(TEMPORARY, JSON.stringify({ user: me.value?.user, password, until }));
  return sessionStorage.getItem(RETURN_PATH);
}

/** Leads to the providers of the linked identities, and back to this page. */
export const ConfirmButtons = () => {
  const linked = useLoaded('identities', () => call('get', '/v2/me/identities')).value.value?.items ?? [];
  const providers = useProviders().filter(({ name }) => linked.some((it) => it.provider === name));
  const remember = () => sessionStorage.setItem(RETURN_PATH, location.pathname);
  return (
    <>
      {providers.map((it) => (
        <ProviderButton key={it.name} name={it.name} text={texts.value.confirmWith(it.label)} onClick={remember} />
      ))}
    </>
  );
};

export const AccountPassword = (props: { name?: string; label?: string }) => {
  if (!useLacksPassword()) return <CurrentPassword {...props} />;
  const password = temporaryPassword();
  return (
    <>
      <p role="status">{password ? texts.value.identityConfirmed : texts.value.confirmFirst}</p>
      {password ? <input type="hidden" name={props.name ?? 'password'} value={password} /> : <ConfirmButtons />}
    </>
  );
};
