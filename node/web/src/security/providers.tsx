// Log-in providers: what the forms for log-in and registration need of them.
import { signal } from '@preact/signals';
import { go } from '../address';
import { call } from '../api/client';
import { useLoaded } from '../parts/useLoaded';
import { texts } from '../texts';

/** Whether this tab has returned from a provider with an identity that no account has. A log-in or registration links it. */
export const isLinkPending = signal(false);
/** Why that has failed. The security settings show it. */
export const linkError = signal<unknown>(null);

export const useProviders = () =>
  useLoaded('login providers', () => call('get', '/v2/login-providers')).value.value?.items ?? [];

export const linkIdentity = (password: string) => call('post', '/v2/me/identities', { body: { password } });

/** Links a pending identity after a log-in. If that fails, it opens the settings and yields false. */
export async function linkPending(password: string) {
  if (!isLinkPending.value) return true;
  try {
    await linkIdentity(password);
    return true;
  } catch (reason) {
    linkError.value = reason;
    go('/settings/security');
    return false;
  } finally {
    isLinkPending.value = false;
  }
}

export const LinkNotice = () => (isLinkPending.value ? <p role="status">{texts.value.linkPending}</p> : null);

type ButtonProps = { name: string; text: string; onClick?: () => void };

/** With a `target` the browser follows the link, not the app. */
export const ProviderButton = ({ name, text, onClick }: ButtonProps) => (
  <a class="button provider" href={`/oidc/${name}`} target="_self" onClick={onClick}>
    {text}
  </a>
);
