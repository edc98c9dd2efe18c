import { useSignal } from '@preact/signals';
import { useRef } from 'preact/hooks';
import { Dialog } from '../parts/Dialog';
import { texts as common, dateAndTime, explain, size } from '../texts';
import { isolated } from '../userText';
import { namesOf } from './rules';
import { texts } from './texts';
import { clear, counts, type Decision, decide, notices, retry, running, type Upload, undecided } from './queue';

/** Progress of the uploads, with each failure and conflict. */
export const Uploads = ({ isAway }: { isAway: boolean }) => {
  const { stored, total } = counts.value;
  const said = texts.value;
  const [asked] = undecided.value;
  // On other pages the question does not open by itself: it would take the keys from what the user is typing.
  const opened = useSignal<Upload | null>(null);
  const open = () => {
    opened.value = asked ?? null;
  };
  if (!total || (isAway && !asked && !notices.value.length)) return null;
  return (
    <section aria-label={said.uploads}>
      <div class="drive-bar">
        <p role="status">{said.uploaded(stored, total)}</p>
        <button type="button" class="button" onClick={clear}>
          {running.value.length || asked ? common.value.cancel : common.value.close}
        </button>
      </div>
      <ul aria-live="polite">
        {asked && isAway && (
          <li>
            <p>{said.exists(isolated(namesOf(asked.path).join('/')))}</p>
            <button type="button" class="button" onClick={open}>
              {said.decide}
            </button>
          </li>
        )}
        {notices.value.map((it) => (
          <li key={it.upload.id}>
            <div>
              <PathOf upload={it.upload} />
              <p class={it.copy ? 'hint' : 'wrong'}>{it.copy ? said.conflict(isolated(it.copy)) : explain(it.error)}</p>
            </div>
            {!it.copy && (
              <button type="button" class="button" onClick={() => retry(it)}>
                {common.value.tryAgain}
              </button>
            )}
          </li>
        ))}
      </ul>
      <ul>
        {running.value.map((it) => (
          <li key={it.id}>
            <PathOf upload={it} />
            <progress aria-label={it.path} value={it.part} />
          </li>
        ))}
      </ul>
      {asked && (!isAway || opened.value === asked) && <ReplaceDialog key={asked.id} upload={asked} />}
    </section>
  );
};

const ReplaceDialog = ({ upload }: { upload: Upload }) => {
  const forAll = useRef<HTMLInputElement>(null);
  const [said, file] = [texts.value, upload.existing!.file!];
  const answer = (decision: Decision) => decide(upload, decision, forAll.current?.checked ? 'group' : 'one');
  return (
    <Dialog title={said.exists(isolated(namesOf(upload.path).join('/')))} onClose={() => answer('skip')}>
      <p>{said.existsMore(size(file.size), dateAndTime(file.modified_at))}</p>
      {upload.group.size > 1 && (
        <label class="check">
          <input type="checkbox" ref={forAll} />
          {said.forAll}
        </label>
      )}
      <div class="row drive-decisions">
        {(['skip', 'keepBoth', 'replace'] as const).map((it) => (
          <button
            key={it}
            type="button"
            class={it === 'replace' ? 'button primary' : 'button'}
            onClick={() => answer(it)}
          >
            {said[it]}
          </button>
        ))}
      </div>
    </Dialog>
  );
};

const PathOf = ({ upload }: { upload: Upload }) => <bdi>{namesOf(upload.path).join('/')}</bdi>;
