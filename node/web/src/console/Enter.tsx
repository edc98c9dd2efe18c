// Asks for a key or the operator token.
import { useEffect, useRef } from 'preact/hooks';
import { Perched } from '../parts/Bird';
import { enter, refused } from './session';
import { texts } from './texts';

function refusalOf() {
  const why = refused.value;
  if (!why) return '';
  return why.is === 'ended' ? texts.value.refusals.ended(why.reason) : texts.value.refusals[why.is];
}

export const Enter = () => {
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => field.current!.focus(), []);
  const send = (event: SubmitEvent) => {
    event.preventDefault();
    const token = field.current!.value.trim();
    field.current!.value = '';
    if (token) enter(token);
  };
  return (
    <form class="enter" onSubmit={send}>
      <Perched />
      <h1>{texts.value.console}</h1>
      <label class="field">
        {texts.value.token}
        <input
          id="token"
          ref={field}
          type="password"
          autocomplete="off"
          spellcheck={false}
          required
          aria-describedby="token-hint"
        />
      </label>
      <p class="wrong" id="problem" role="alert">
        {refusalOf()}
      </p>
      <button class="button primary">{texts.value.logIn}</button>
      <p class="token-hint" id="token-hint">
        <code>roost token</code> {texts.value.tokenHint}
      </p>
    </form>
  );
};
