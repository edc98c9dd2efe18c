import { call } from '../api/client';
import { Ghosts } from '../parts/Ghosts';
import { Problem } from '../parts/Problem';
import { Toast } from '../parts/Toast';
import { useLoaded } from '../parts/useLoaded';
import { useTitle } from '../title';
import { Categories } from './Categories';
import { usePreferences } from './preferences';
import { Targets } from './Targets';
import { texts } from './texts';
import { Device } from './ThisDevice';
import { Times } from './Times';

/** What the user hears of, where, and when. */
export const NotificationSettings = () => {
  const preferences = usePreferences();
  const targets = useLoaded('notification targets', () => call('get', '/v2/me/notifications/targets'));
  const said = texts.value;
  useTitle(said.settingsTitle);
  const value = preferences.value.value;
  const known = targets.value.value?.items;
  const hasMail = !!known?.some((it) => it.channel === 'mail');
  const error = preferences.error.value ?? targets.error.value;
  const load = async () => void (await Promise.all([preferences.load(), targets.load()]));
  return (
    <div class="notice-settings">
      <h1>{said.settingsTitle}</h1>
      <section>
        <h2>{said.thisDevice}</h2>
        <Device onChange={load} />
      </section>
      <Problem error={error} onRetry={load} />
      {!(value && known) && !error && <Ghosts />}
      {value && known && (
        <>
          <section>
            <h2>{said.what}</h2>
            <Categories
              categories={value.categories}
              hasMail={hasMail}
              hasPhone={known.some((it) => it.channel === 'sms')}
              onChange={preferences.change}
            />
          </section>
          <section>
            <h2>{said.when}</h2>
            <Times value={value} hasMail={hasMail} onChange={preferences.change} />
          </section>
          <section>
            <h2>{said.targets}</h2>
            <Targets targets={known} onChange={load} />
          </section>
          <Toast error={preferences.problem.value}>{preferences.isSaved.value && <p>{said.saved}</p>}</Toast>
        </>
      )}
    </div>
  );
};
