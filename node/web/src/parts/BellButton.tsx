import { call } from '../api/client';
import { me } from '../state';
import { texts } from '../texts';
import { Icon } from './Icon';
import { Problem } from './Problem';
import { useLoaded } from './useLoaded';
import { useWork } from './work';

const readAuthors = () => call('get', '/v2/me/notifications/authors');

/** Has the user told of each post of an author, or no longer. */
export const BellButton = ({ user, handle }: { user: string; handle: string }) => {
  const { value, load } = useLoaded('authors', readAuthors);
  const { isBusy, error, run } = useWork();
  if (user === me.value?.user) return null;
  const isOn = value.value?.items.includes(user) ?? false;
  const change = () =>
    run(async () => {
      // Not known yet, or it could not be read.
      const { items: authors } = value.value ?? (await readAuthors());
      const method = authors.includes(user) ? 'delete' : 'put';
      await call(method, '/v2/me/notifications/authors/{user}', { path: { user } });
      await load();
    });
  const name = texts.value.tellOfPosts(handle);
  return (
    <div class="follow">
      <button
        type="button"
        class="button bell"
        aria-pressed={isOn}
        aria-label={name}
        title={name}
        disabled={isBusy}
        onClick={change}
      >
        <Icon name={isOn ? 'ringing' : 'bell'} />
      </button>
      <Problem error={error.value} />
    </div>
  );
};
