import { useEffect, useState } from 'preact/hooks';
import { call } from '../api/client';
import { Problem } from '../parts/Problem';
import { Sure } from '../parts/Sure';
import { useLoaded } from '../parts/useLoaded';
import { ConfirmButtons, temporaryPassword } from './AccountPassword';
import { useLacksPassword } from './password';
import { linkError, ProviderButton, useProviders } from './providers';
import { texts } from './texts';

/** The accounts at log-in providers that are linked to this one. */
export const Identities = () => {
  const { value, error, load } = useLoaded('identities', () => call('get', '/v2/me/identities'));
  const providers = useProviders();
  const lacksPassword = useLacksPassword();
  const mustConfirm = lacksPassword && !temporaryPassword();
  const [unlinking, setUnlinking] = useState<string | null>(null);
  useEffect(
    () => () => {
      linkError.value = null;
    },
    [],
  );
  const [said, identities] = [texts.value, value.value?.items ?? []];
  if (!providers.length && !identities.length) return null;
  const unlink = async (identity: string) => {
    await call('delete', '/v2/me/identities/{identity}', { path: { identity } });
    await load();
    setUnlinking(null);
  };
  return (
    <section class="security">
      <h2>{said.identities}</h2>
      <p class="security-hint">{said.identitiesMore}</p>
      <Problem error={error.value} onRetry={load} />
      <Problem error={linkError.value} />
      {identities.map(({ identity, provider, label }) => (
        <div key={identity} class="identity">
          <p>
            <b>{providers.find((it) => it.name === provider)?.label ?? provider}</b> <bdi>{label}</bdi>
          </p>
          {(!lacksPassword || identities.length > 1) && (
            <button type="button" class="button danger" onClick={() => setUnlinking(identity)}>
              {said.unlink}
              <bdi class="unseen"> {label}</bdi>
            </button>
          )}
        </div>
      ))}
      {mustConfirm && <p class="security-hint">{said.confirmToLink}</p>}
      <div class="security-buttons">
        {mustConfirm ? (
          <ConfirmButtons />
        ) : (
          providers.map((it) => <ProviderButton key={it.name} name={it.name} text={said.linkWith(it.label)} />)
        )}
      </div>
      {unlinking && (
        <Sure
          title={said.unlinkSure}
          text={said.unlinkText}
          action={said.unlink}
          onDelete={() => unlink(unlinking)}
          onClose={() => setUnlinking(null)}
        />
      )}
    </section>
  );
};
