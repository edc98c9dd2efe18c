import { useSignal } from '@preact/signals';
import { useLayoutEffect } from 'preact/hooks';
import { join } from '../account';
import { resumeReading } from '../address';
import { Perched } from '../parts/Bird';
import { Empty } from '../parts/Empty';
import { Ghosts } from '../parts/Ghosts';
import { HandleField, handleIn, NewPassword } from '../parts/fields';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { isLinkPending, LinkNotice, ProviderButton, useProviders } from '../security/providers';
import { texts as common } from '../texts';
import { useTitle } from '../title';
import { Rules } from './About';
import { useSite } from './site';
import { texts } from './texts';

/** Where this tab keeps the code of an invitation until it is used: the visitor may go to other pages or to a provider. */
const INVITATION = 'invitation';

/** The registration form for the mode of the site, with its rules. The link of an invitation has the code after `#`. */
export const Join = () => {
  const { value, error: notLoaded, load } = useSite();
  const { isBusy, error, run } = useWork();
  const isPending = useSignal(false);
  const providers = useProviders();
  const linked = location.hash.slice(1);
  const invitation = linked || (sessionStorage.getItem(INVITATION) ?? '');
  const keep = (code: string) => sessionStorage.setItem(INVITATION, code);
  useLayoutEffect(() => {
    if (linked) keep(linked);
  }, [linked]);
  const site = value.value;
  const said = { ...common.value, ...texts.value };
  useTitle(said.join);
  if (!site) return notLoaded.value ? <Problem error={notLoaded.value} onRetry={load} /> : <Ghosts />;
  const mode = site.registration;
  if (mode === 'closed' || isPending.value) {
    return (
      <Empty title={isPending.value ? said.applied : said.modes.closed} isPage>
        {isPending.value && <p role="status">{said.appliedMore}</p>}
        <a class="button" href="/login">
          {said.logIn}
        </a>
      </Empty>
    );
  }

  const send = (event: SubmitEvent) => {
    event.preventDefault();
    const fields = new FormData(event.currentTarget as HTMLFormElement);
    const text = (name: string) => String(fields.get(name) ?? '').trim();
    const body = {
      handle: handleIn(text('handle')),
      ...(fields.has('password') && { password: String(fields.get('password')) }),
      ...(text('invitation') && { invitation: text('invitation') }),
      ...(text('reason') && { reason: text('reason') }),
    };
    void run(async () => {
      isPending.value = !(await join(body));
      isLinkPending.value = false;
      sessionStorage.removeItem(INVITATION);
      if (!isPending.value) resumeReading();
    });
  };
  return (
    <form class="account" onSubmit={send}>
      <header>
        <Perched />
        <h1>{said.joinTitle}</h1>
        {mode !== 'open' && <p>{said.modes[mode]}</p>}
        <LinkNotice />
      </header>
      <HandleField isNew />
      {!isLinkPending.value && <NewPassword />}
      {mode !== 'open' && (
        <label class="field">
          {said.invitationCode}
          <input
            name="invitation"
            autocomplete="off"
            autocapitalize="none"
            spellcheck={false}
            defaultValue={invitation}
            onInput={(it) => keep(it.currentTarget.value)}
            required={mode === 'invitation'}
          />
          {mode === 'approval' && <small>{said.invitationOptional}</small>}
        </label>
      )}
      {mode === 'approval' && (
        <label class="field">
          {said.application}
          <textarea name="reason" dir="auto" maxLength={500} />
          <small>{said.applicationHint}</small>
        </label>
      )}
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
      <button type="submit" class="button primary" disabled={isBusy}>
        {mode === 'approval' ? said.apply : said.join}
      </button>
      {(!isLinkPending.value || error.value != null) &&
        providers.map((it) => <ProviderButton key={it.name} name={it.name} text={said.joinWith(it.label)} />)}
      <p class="other">
        {said.hasAccount} <a href="/login">{said.logIn}</a>
      </p>
    </form>
  );
};
