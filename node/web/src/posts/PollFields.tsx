import type { Written } from '../api/outbox';
import { Icon } from '../parts/Icon';
import { texts } from '../texts';
import { repeatedChoice } from './rules';

type Poll = NonNullable<Written['poll']>;

const CHOICES_MIN = 2;
const CHOICES_MAX = 8;
const CHOICE_MAX = 200;
const HOUR = 3_600;
const DAY = 24 * HOUR;
const LASTING = [HOUR, 6 * HOUR, DAY, 3 * DAY, 7 * DAY];

export const NEW_POLL: Poll = { choices: ['', ''], lasting_seconds: DAY };

/** Whether it can be sent: every choice has a text of its own. */
export const isWhole = ({ choices }: Poll) => choices.every((it) => it.trim() !== '') && repeatedChoice(choices) < 0;

/** The choices of a new poll, and how long it takes votes. */
export const PollFields = ({ poll, onChange }: { poll: Poll; onChange: (poll: Poll) => void }) => {
  const { choiceOf, removeChoice, addChoice, pollLasting, hours, days } = texts.value;
  const { choices } = poll;
  const repeated = repeatedChoice(choices);
  const set = (at: number, text: string) =>
    onChange({ ...poll, choices: choices.map((it, other) => (other === at ? text : it)) });
  return (
    <fieldset class="asking">
      <legend class="unseen">{texts.value.poll}</legend>
      {choices.map((text, at) => (
        <div key={at}>
          <input
            dir="auto"
            maxLength={CHOICE_MAX}
            value={text}
            aria-label={choiceOf(at + 1)}
            aria-invalid={at === repeated}
            placeholder={choiceOf(at + 1)}
            onInput={(event) => set(at, event.currentTarget.value)}
          />
          {choices.length > CHOICES_MIN && (
            <button
              type="button"
              class="plain"
              aria-label={removeChoice(at + 1)}
              onClick={() => onChange({ ...poll, choices: choices.filter((_, other) => other !== at) })}
            >
              <Icon name="close" />
            </button>
          )}
        </div>
      ))}
      <p class="wrong" role="status">
        {repeated >= 0 && texts.value.choiceRepeated(repeated + 1)}
      </p>
      <div class="row">
        {choices.length < CHOICES_MAX && (
          <button type="button" class="plain" onClick={() => onChange({ ...poll, choices: [...choices, ''] })}>
            <Icon name="add" />
            {addChoice}
          </button>
        )}
        <label class="select">
          <Icon name="waiting" />
          <select
            name="lasting"
            aria-label={pollLasting}
            value={poll.lasting_seconds}
            onChange={(event) => onChange({ ...poll, lasting_seconds: Number(event.currentTarget.value) })}
          >
            {LASTING.map((it) => (
              <option key={it} value={it}>
                {it < DAY ? hours(it / HOUR) : days(it / DAY)}
              </option>
            ))}
          </select>
        </label>
      </div>
    </fieldset>
  );
};
