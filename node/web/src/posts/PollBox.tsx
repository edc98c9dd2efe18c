import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import type { Post } from 'roost-sdk';
import { go } from '../address';
import { call } from '../api/client';
import type { Poll } from '../api/posts';
import { Icon } from '../parts/Icon';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { me } from '../state';
import { dateAndTime, inTime, texts } from '../texts';
import { followPoll, hasResults, pollOf, refreshPoll, votesOf } from './polls';

/** The server closes a poll by its own clock. */
const CLOSED_AFTER_MS = 2_000;

/** A poll of a post. Its results show after one has voted or it has closed, and always to its author. */
export const PollBox = ({ id, post }: { id: string; post: Post }) => {
  const { isBusy, error, run } = useWork();
  const chosen = useSignal<number | null>(null);
  const poll = pollOf(id).value;
  // The channel is for accounts that see the results.
  const isLive = !!me.value && !!poll && hasResults(poll);
  const onProblem = (reason: unknown) => {
    error.value = reason;
  };
  const refresh = () => void refreshPoll(id).catch(onProblem);
  useEffect(() => (isLive ? followPoll(id, onProblem) : refresh()), [id, isLive]);
  useEffect(() => {
    if (!poll || poll.is_closed || isLive) return;
    const end = setTimeout(refresh, Math.max(0, Date.parse(poll.closes_at) - Date.now()) + CLOSED_AFTER_MS);
    return () => clearTimeout(end);
  }, [poll, isLive]);
  if (!poll) return <Problem error={error.value} />;

  const canVote = !poll.is_closed && typeof poll.chosen !== 'number';
  const send = () =>
    run(async () => {
      if (!me.value) return go('/login');
      if (chosen.value === null) return;
      try {
        await call('post', '/v2/polls/{poll}/votes', { path: { poll: id }, body: { choice: chosen.value } });
      } finally {
        // It may have closed meanwhile, or one has voted on another device.
        await refreshPoll(id);
      }
    });
  return (
    <form
      class="poll"
      onSubmit={(event) => {
        event.preventDefault();
        void send();
      }}
    >
      <fieldset disabled={isBusy.value}>
        <legend class={post.body.startsWith(poll.question) ? 'unseen' : undefined} dir="auto">
          {poll.question}
        </legend>
        {poll.choices.map((_, at) => (
          <Option
            key={at}
            poll={poll}
            at={at}
            hasResult={hasResults(poll)}
            name={`poll-${id}`}
            onChoose={
              canVote
                ? () => {
                    chosen.value = at;
                  }
                : undefined
            }
          />
        ))}
      </fieldset>
      <div class="row">
        {canVote && (
          <button type="submit" class="button" disabled={isBusy.value || chosen.value === null}>
            {texts.value.vote}
          </button>
        )}
        <p class="hint" title={dateAndTime(poll.closes_at)}>
          {texts.value.votes(votesOf(poll))} ·{' '}
          {poll.is_closed ? texts.value.pollClosed : texts.value.pollCloses(inTime(poll.closes_at))}
        </p>
      </div>
      <Problem error={error.value} />
    </form>
  );
};

type OptionProps = { poll: Poll; at: number; hasResult: boolean; name: string; onChoose: (() => void) | undefined };

/** A choice with its part of the votes: a radio button, or what became of it. */
const Option = ({ poll, at, hasResult, name, onChoose }: OptionProps) => {
  const { text, votes } = poll.choices[at]!;
  const part = `${Math.round((100 * (votes ?? 0)) / Math.max(1, votesOf(poll)))}%`;
  const isOwn = poll.chosen === at;
  const said = (
    <>
      <span dir="auto">{text}</span>
      {isOwn && (
        <>
          <Icon name="done" />
          <span class="unseen">{texts.value.yourVote}</span>
        </>
      )}
      {hasResult && <b>{part}</b>}
    </>
  );
  const style = { '--part': hasResult ? part : '0%' };
  if (!onChoose) {
    return (
      <div class={isOwn ? 'option own' : 'option'} style={style}>
        {said}
      </div>
    );
  }
  return (
    <label class="option" style={style}>
      <input type="radio" name={name} onChange={onChoose} />
      {said}
    </label>
  );
};
