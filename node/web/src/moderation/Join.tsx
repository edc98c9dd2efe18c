import { join } from '../account';
import { resumeReading } from '../address';
import { Perched } from '../parts/Bird';
import { Ghosts } from '../parts/Ghosts';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { texts as common } from '../texts';
import { useTitle } from '../title';
import { Rules } from './About';
import { useSite } from './site';
import { texts } from './texts';

/** The registration form, with the rules of the site. */
export const Join = () => {
  const { value, error: notLoaded, load } = useSite();
  const { isBusy, error, run } = useWork();
  const site = value.value;
  const said = { ...common.value, ...texts.value };
  useTitle(said.join);
  if (!site) return notLoaded.value ? <Problem error={notLoaded.value} onRetry={load} /> : <Ghosts />;

  const send = (event: SubmitEvent) => {
    event.preventDefault();
    const fields = new FormData(event.currentTarget as HTMLFormElement);
    const handle = String(fields.get('handle')).trim().replace(/^@/, '');
    void run(async () => {
      await join({ handle, password: String(fields.get('password')) });
      resumeReading();
    });
  };
  return (
    <form class="account" onSubmit={send}>
      <header>
        <Perched />
        <h1>{said.joinTitle}</h1>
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
        <small>{said.handleHint}</small>
      </label>
      <label class="field">
        {said.password}
        <input name="password" type="password" autocomplete="new-password" minLength={8} maxLength={128} required />
        <small>{said.passwordHint}</small>
      </label>
      {site.rules.length > 0 && (
        <section>
          <Rules rules={site.rules} />
          <label class="check">
            <input type="checkbox" required />
            {said.acceptRules}
          </label>
        </section>
      )}
      <Problem error={error.value} />
      <button type="submit" class="button fruit" disabled={isBusy}>
        {said.join}
      </button>
      <p class="other">
        {said.hasAccount} <a href="/login">{said.logIn}</a>
      </p>
    </form>
  );
};
