import { useSignal } from '@preact/signals';
import { type Credentials, hasEnded, join, logIn } from '../account';
import { place, resumeReading } from '../address';
import { Refusal } from '../api/client';
import { later } from '../later';
import { Perched } from '../parts/Bird';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { texts } from '../texts';
import { useTitle } from '../title';

const CodeField = later(async () => (await import('../security/pages')).CodeField);

type Props = { isNew: boolean };

/** Logging in, or joining: the same two fields. Users who were sent here from another page stay at its address. */
export const Enter = ({ isNew }: Props) => {
  const { isBusy, error, run } = useWork();
  const needsCode = useSignal(false);
  const said = texts.value;
  const isOwnPage = ['/login', '/join'].includes(place.value.path);
  useTitle(isNew ? said.join : said.logIn);

  const send = (event: SubmitEvent) => {
    event.preventDefault();
    const fields = new FormData(event.currentTarget as HTMLFormElement);
    const credentials: Credentials = {
      handle: String(fields.get('handle')).trim().replace(/^@/, ''),
      password: String(fields.get('password')),
    };
    void run(async () => {
      try {
        if (isNew) await join(credentials);
        else await logIn(fields.has('code') ? { ...credentials, code: String(fields.get('code')) } : credentials);
        if (isOwnPage) resumeReading();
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
        <h1>{isNew ? said.joinTitle : said.logInTitle}</h1>
        {hasEnded.value && <p role="status">{said.sessionEnded}</p>}
        {!isOwnPage && !hasEnded.value && <p>{said.logInFirst}</p>}
      </header>
      <label class="field">
        {said.handle}
        <input
          name="handle"
          autocomplete="username"
          autocapitalize="none"
          spellcheck={false}
          pattern="\s*@?[A-Za-z0-9_]{3,30}\s*"
          title={said.handleHint}
          required
        />
        {isNew && <small>{said.handleHint}</small>}
      </label>
      <label class="field">
        {said.password}
        <input
          name="password"
          type="password"
          autocomplete={isNew ? 'new-password' : 'current-password'}
          minLength={8}
          maxLength={128}
          required
        />
        {isNew && <small>{said.passwordHint}</small>}
      </label>
      {needsCode.value && <CodeField />}
      <Problem error={error.value} />
      <button type="submit" class="button fruit" disabled={isBusy}>
        {isNew ? said.join : said.logIn}
      </button>
      {!isNew && (
        <p class="other">
          <a href="/forgot-password">{said.forgotPassword}</a>
        </p>
      )}
      <p class="other">
        {isNew ? said.hasAccount : said.isNewHere}{' '}
        <a href={isNew ? '/login' : '/join'}>{isNew ? said.logIn : said.join}</a>
      </p>
    </form>
  );
};
