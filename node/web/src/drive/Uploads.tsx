import { texts as common, explain } from '../texts';
import { isolated } from '../userText';
import { namesOf } from './rules';
import { texts } from './texts';
import { clear, counts, notices, retry, running, type Upload } from './queue';

/** Progress of the uploads, with each failure and conflict. */
export const Uploads = () => {
  const { stored, total } = counts.value;
  const said = texts.value;
  if (!total) return null;
  return (
    <section class="drive-uploads" aria-label={said.uploads}>
      <div class="drive-bar">
        <p role="status">{said.uploaded(stored, total)}</p>
        <button type="button" class="button" onClick={clear}>
          {running.value.length ? common.value.cancel : common.value.close}
        </button>
      </div>
      <ul aria-live="polite">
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
    </section>
  );
};

const PathOf = ({ upload }: { upload: Upload }) => <bdi>{namesOf(upload.path).join('/')}</bdi>;
