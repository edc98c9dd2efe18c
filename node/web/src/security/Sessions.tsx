import type { Schemas } from 'roost-sdk';
import { call } from '../api/client';
import { Ghosts } from '../parts/Ghosts';
import { Icon } from '../parts/Icon';
import { Problem } from '../parts/Problem';
import { useLoaded } from '../parts/useLoaded';
import { useWork } from '../parts/work';
import { ago, texts } from '../texts';
import { useTitle } from '../title';

type Session = Schemas['SessionView'];

const end = ({ session }: Session) => call('delete', '/v2/me/sessions/{session}', { path: { session } });

/** Where one is logged in, and ending it elsewhere. */
export const Sessions = () => {
  const { value, error, load } = useLoaded('sessions', () => call('get', '/v2/me/sessions'));
  const work = useWork();
  const { sessions, sessionsMore, endOthers } = texts.value;
  useTitle(sessions);

  // The latest first, and this one before all.
  const all = [...(value.value?.items ?? [])]
    .reverse()
    .sort((one, other) => Number(other.is_current) - Number(one.is_current));
  const others = all.filter((it) => !it.is_current);
  const endAll = (which: readonly Session[]) =>
    work.run(async () => {
      await Promise.all(which.map(end));
      await load();
    });
  return (
    <>
      <h1 class="title">{sessions}</h1>
      <p class="intro">{sessionsMore}</p>
      {!value.value && !error.value && <Ghosts count={2} />}
      <Problem error={error.value ?? work.error.value} onRetry={load} />
      <ul class="sessions">
        {all.map((it) => (
          <Row key={it.session} session={it} onEnd={() => endAll([it])} />
        ))}
      </ul>
      {others.length > 1 && all.length > others.length && (
        <button type="button" class="button wide" disabled={work.isBusy} onClick={() => endAll(others)}>
          {endOthers}
        </button>
      )}
    </>
  );
};

const Row = ({ session, onEnd }: { session: Session; onEnd: () => void }) => {
  const { noLabel, loggedIn, thisSession, endSession, endSessionOf } = texts.value;
  const label = session.label || noLabel;
  return (
    <li>
      <Icon name="device" />
      <div>
        <b dir="auto">{label}</b>
        <p>{loggedIn(ago(session.created_at))}</p>
      </div>
      {session.is_current ? (
        <span class="badge">{thisSession}</span>
      ) : (
        <button type="button" class="button" aria-label={endSessionOf(label)} onClick={onEnd}>
          {endSession}
        </button>
      )}
    </li>
  );
};
