// Polls as far as they were shown, with their votes as they are counted.
import type { Signal } from '@preact/signals';
import { call, follow } from '../api/client';
import type { Poll, PollNews } from '../api/posts';
import { Known } from './known';

const known = new Known<Poll>();
export const pollOf = (id: string): Signal<Poll | null> => known.of(id);
export const forgetPolls = known.forget;

/** Whether the server tells the reader how the votes are spread. */
export const hasResults = ({ choices }: Poll) => choices.every((it) => typeof it.votes === 'number');

export const votesOf = (poll: Poll) =>
  hasResults(poll) ? poll.choices.reduce((sum, it) => sum + (it.votes ?? 0), 0) : poll.voters;

export async function refreshPoll(id: string) {
  pollOf(id).value = await call('get', '/v2/polls/{poll}', { path: { poll: id } });
}

/** Shows votes as they come, until the returned function is called. */
export const followPoll = (id: string, onProblem: (error: unknown) => void) =>
  follow(`poll:${id}`, {
    onNews: (news) => {
      const poll = pollOf(id);
      if (poll.value) poll.value = changed(poll.value, news);
    },
    onGap: () => void refreshPoll(id).catch(onProblem),
  });

function changed(poll: Poll, news: PollNews): Poll {
  if (news === 'closed') return { ...poll, is_closed: true };
  const { choice, votes } = news.voted;
  // What was read last may know of more votes than what is told first.
  const choices = poll.choices.map((it, at) => (at === choice ? { ...it, votes: Math.max(it.votes ?? 0, votes) } : it));
  return { ...poll, choices };
}
