import { texts as common, explain } from '../texts';
import { type Batch, batches, dismiss } from './batches';
import { texts } from './texts';
import { Uploads } from './Uploads';

/** The progress and the outcome of uploads, moves and deletions, at the bottom of the window. */
export const Activity = () => (
  <div class="drive-activity">
    <div aria-live="polite">
      {batches.value.map((it) => (
        <Outcome key={it.id} {...it} />
      ))}
    </div>
    <Uploads />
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
