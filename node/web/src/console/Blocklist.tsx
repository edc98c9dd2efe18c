import { call } from '../api/client';
import { Icon } from '../parts/Icon';
import { useWork } from '../parts/work';
import { Alert } from './Alert';
import { token } from './session';
import { texts } from './texts';
import { useWatched } from './watched';

const TEXT_CHARS_MAX = 80;

const readBlocked = () => call('get', '/v2/operator/blocked-suggestions', { token: token.value ?? '', retry: false });

/** The words and phrases that are kept out of suggestions. */
export const Blocklist = () => {
  const said = texts.value.blocklist;
  const { value, error, again } = useWatched('blocklist', readBlocked);
  const work = useWork();
  const change = (method: 'put' | 'delete', text: string) =>
    call(method, '/v2/operator/blocked-suggestions/{text}', { path: { text }, token: token.value ?? '' }).then(again);
  return (
    <section class="blocklist" aria-labelledby="blocklist">
      <h2 id="blocklist">{said.title}</h2>
      <p class="hint">{said.intro}</p>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          const form = event.currentTarget;
          const text = String(new FormData(form).get('text')).trim();
          void work.run(() => change('put', text).then(() => form.reset()));
        }}
      >
        <label class="field">
          {said.text}
          <input name="text" dir="auto" required pattern=".*[^\s.].*" autocomplete="off" maxLength={TEXT_CHARS_MAX} />
        </label>
        <button class="button">{said.block}</button>
      </form>
      <Alert error={work.error.value ?? error.value} />
      {value.value?.items.length === 0 && <p class="desk-nothing">{said.none}</p>}
      <ul>
        {value.value?.items.map((it) => (
          <li key={it}>
            <bdi>{it}</bdi>
            <button
              class="plain tool"
              aria-label={said.unblock(it)}
              onClick={() => work.run(() => change('delete', it))}
            >
              <Icon name="close" />
            </button>
          </li>
        ))}
      </ul>
    </section>
  );
};
