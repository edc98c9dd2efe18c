// The token that requests of this page carry. It is pasted, or got by logging in.
import { signal, useSignal } from '@preact/signals';
import { texts } from './texts';

export const token = signal('');

async function logIn(form: HTMLFormElement) {
  const fields = new FormData(form);
  const body = JSON.stringify({ handle: fields.get('handle'), password: fields.get('password') });
  const answer = await fetch('/v2/sessions', {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body,
  });
  const said = (await answer.json()) as { token?: string; detail?: string };
  if (!said.token) throw new Error(said.detail ?? answer.statusText);
  token.value = said.token;
}

export const Who = () => {
  const [wrong, isDone] = [useSignal(''), useSignal(false)];
  const send = async (event: SubmitEvent) => {
    event.preventDefault();
    [wrong.value, isDone.value] = ['', false];
    try {
      await logIn(event.currentTarget as HTMLFormElement);
      isDone.value = true;
    } catch (error) {
      wrong.value = (error as Error).message;
    }
  };
  const said = texts.value;
  return (
    <form class="docs-who" id="who" onSubmit={send}>
      <p>{said.trying}</p>
      <label class="field">
        {said.handle}
        <input name="handle" autocomplete="username" autocapitalize="none" required />
      </label>
      <label class="field">
        {said.password}
        <input name="password" type="password" autocomplete="current-password" required />
      </label>
      <button class="button">{said.logIn}</button>
      <label class="field token">
        {said.token}
        <input
          id="token"
          value={token.value}
          autocomplete="off"
          spellcheck={false}
          onInput={(it) => {
            token.value = it.currentTarget.value.trim();
          }}
        />
      </label>
      <p class="wrong" role="alert" lang="en">
        {wrong.value}
      </p>
      <p role="status">{isDone.value && said.loggedIn}</p>
    </form>
  );
};
