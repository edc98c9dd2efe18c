import { texts as common, explain } from '../texts';
import { type Batch, batches, dismiss } from './batches';
import { texts } from './texts';
import { Uploads } from './Uploads';

/**
 * The progress and the outcome of uploads, moves and deletions, at the bottom of the window.
 * `isAway`: on other pages, which show only what has failed or needs an answer.
 */
export const Activity = ({ isAway = false }) => (
  <div class={`drive-activity ${isAway ? 'is-away' : ''}`}>
    <div aria-live="polite">
      {batches.value
        .filter((it) => !isAway || it.failures.length)
        .map((it) => (
          <Outcome key={it.id} {...it} />
        ))}
    </div>
    <Uploads isAway={isAway} />
  </div>
);

const Outcome = ({ id, kind, done, total, failures, isRunning, undo }: Batch) => (
  <section aria-busy={isRunning}>
    <div class="drive-bar">
      <p>{texts.value[kind](done, total)}</p>
      {undo && (
        <button
          type="button"
          class="button"
          onClick={() => {
            dismiss(id);
            void undo();
          }}
        >
          {common.value.undo}
        </button>
      )}
      <button type="button" class="button" onClick={() => dismiss(id)}>
        {isRunning ? common.value.cancel : common.value.close}
      </button>
    </div>
    {failures.length > 0 && (
      <ul tabIndex={0}>
        {failures.map(({ entry, error }) => (
          <li key={entry.entry}>
            <div>
              <bdi>{entry.name}</bdi>
              <p class="wrong">{explain(error)}</p>
            </div>
          </li>
        ))}
      </ul>
    )}
  </section>
);
