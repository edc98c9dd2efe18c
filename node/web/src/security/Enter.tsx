import { useSignal } from '@preact/signals';
import { Refusal } from 'roost-sdk';
import { type Credentials, hasEnded, logIn } from '../account';
import { place, resumeReading } from '../address';
import { later } from '../later';
import { Perched } from '../parts/Bird';
import { CurrentPassword, HandleField, handleIn } from '../parts/fields';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { LinkNotice, linkPending, ProviderButton, useProviders } from '../security/providers';
import { texts } from '../texts';
import { useTitle } from '../title';

const CodeField = later(async () => (await import('../security/pages')).CodeField);

/** The log-in form. Users who were sent here from another page stay at its address. */
export const Enter = () => {
  const { isBusy, error, run } = useWork();
  const needsCode = useSignal(false);
  const providers = useProviders();
  const said = texts.value;
  const isOwnPage = place.value.path === '/login';
  useTitle(said.logIn);

  const send = (event: SubmitEvent) => {
    event.preventDefault();
    const fields = new FormData(event.currentTarget as HTMLFormElement);
    const credentials: Credentials = {
      handle: handleIn(String(fields.get('handle'))),
      password: String(fields.get('password')),
    };
    void run(async () => {
      try {
        await logIn(fields.has('code') ? { ...credentials, code: String(fields.get('code')) } : credentials);
        if ((await linkPending(credentials.password)) && isOwnPage) resumeReading();
      } catch (reason) {
        if (!(reason instanceof Refusal && reason.code === 'second_factor_required')) throw reason;
        needsCode.value = true;
      }
    });
  };
  return (
    <form class="account" onSubmit={send}>
      <header>
        <Perched />
        <h1>{said.logInTitle}</h1>
        {hasEnded.value && <p role="status">{said.sessionEnded}</p>}
        {!isOwnPage && !hasEnded.value && <p>{said.logInFirst}</p>}
        <LinkNotice />
      </header>
      <HandleField />
      <CurrentPassword />
      {needsCode.value && <CodeField />}
      <Problem error={error.value} />
      <button type="submit" class="button primary" disabled={isBusy}>
        {said.logIn}
      </button>
      {providers.map((it) => (
        <ProviderButton key={it.name} name={it.name} text={said.logInWith(it.label)} />
      ))}
      <p class="other">
        <a href="/forgot-password">{said.forgotPassword}</a>
      </p>
      <p class="other">
        {said.isNewHere} <a href="/join">{said.join}</a>
      </p>
    </form>
  );
};
