import { useSignal } from '@preact/signals';
import { call } from '../api/client';
import { Choice } from '../parts/Choice';
import { Ghosts } from '../parts/Ghosts';
import { Icon } from '../parts/Icon';
import { Problem } from '../parts/Problem';
import { Toast } from '../parts/Toast';
import { useLoaded } from '../parts/useLoaded';
import { useAttempts } from '../parts/work';
import { forgetLists } from '../posts/lists';
import { me } from '../state';
import { texts as common } from '../texts';
import { useTitle } from '../title';
import { learnPeople } from '.';
import { texts } from './texts';

const readProfile = () => call('get', '/v2/me/profile');

/** Who follows and reaches the user. */
export const Privacy = () => {
  const { value, error, load } = useLoaded('own profile', readProfile);
  const { followRequests, mutedPeople, blockedPeople, privacy } = common.value;
  useTitle(privacy);
  return (
    <div class="settings">
      <h1>{privacy}</h1>
      {value.value && <Lock key={String(value.value.is_locked)} isLocked={value.value.is_locked} />}
      {!value.value && !error.value && <Ghosts count={1} />}
      <Problem error={error.value} onRetry={load} />
      <Discoverability />
      <PresenceAudience />
      <section>
        <a class="line" href="/people/requests">
          <Icon name="follow" />
          {followRequests}
        </a>
        <a class="line" href="/settings/muted">
          <Icon name="mute" />
          {mutedPeople}
        </a>
        <a class="line" href="/settings/blocked">
          <Icon name="block" />
          {blockedPeople}
        </a>
      </section>
    </div>
  );
};

const readDiscoverability = () => call('get', '/v2/me/discoverability');

/** Whether the user is recommended to others. */
const Discoverability = () => {
  const { value: chosen, error: loadError, load } = useLoaded('discoverability', readDiscoverability);
  const { error, attempt } = useAttempts();
  const before = chosen.value;
  if (!before) return loadError.value ? <Problem error={loadError.value} onRetry={load} /> : <Ghosts count={1} />;
  const put = (body: typeof before) =>
    attempt(async () => {
      chosen.value = body;
      try {
        await call('put', '/v2/me/discoverability', { body });
      } catch (reason) {
        chosen.value = before;
        throw reason;
      }
    });
  return (
    <>
      <label class="check">
        <input
          type="checkbox"
          name="is_discoverable"
          checked={before.is_discoverable}
          onChange={(event) => put({ is_discoverable: event.currentTarget.checked })}
        />
        <span>
          <b>{texts.value.discoverable}</b>
          <small>{texts.value.discoverableMore}</small>
        </span>
      </label>
      <Toast error={error.value} />
    </>
  );
};

const readAudience = async () => (await call('get', '/v2/me/presence')).audience;

const PresenceAudience = () => {
  const { value: chosen, error: loadError, load } = useLoaded('presence audience', readAudience);
  const { error, attempt } = useAttempts();
  const { presenceAudience, presenceAudiences } = texts.value;
  const before = chosen.value;
  if (!before) return loadError.value ? <Problem error={loadError.value} onRetry={load} /> : <Ghosts count={1} />;
  const put = (audience: typeof before) =>
    attempt(async () => {
      chosen.value = audience;
      try {
        await call('put', '/v2/me/presence', { body: { audience } });
      } catch (reason) {
        chosen.value = before;
        throw reason;
      }
    });
  return (
    <>
      <Choice title={presenceAudience} name="audience" value={before} options={presenceAudiences} onChoose={put} />
      <Problem error={error.value} />
    </>
  );
};

/** Whether the user decides who follows. It shows at once, and is taken back when the server refuses it. */
const Lock = ({ isLocked }: { isLocked: boolean }) => {
  const isOn = useSignal(isLocked);
  const { error, attempt } = useAttempts();
  const { lockAccountMore } = texts.value;
  const put = (is_locked: boolean) =>
    attempt(async () => {
      isOn.value = is_locked;
      try {
        await call('patch', '/v2/me/profile', { body: { is_locked } });
        if (me.value) learnPeople([{ ...me.value, is_locked }]);
        // The loaded posts have the audience from before.
        forgetLists();
      } catch (reason) {
        isOn.value = !is_locked;
        throw reason;
      }
    });
  return (
    <>
      <label class="check">
        <input type="checkbox" name="is_locked" checked={isOn} onChange={(event) => put(event.currentTarget.checked)} />
        <span>
          <b>{common.value.locked}</b>
          <small>{lockAccountMore}</small>
        </span>
      </label>
      <Toast error={error.value} />
    </>
  );
};
