import { call } from '../api/client';
import { dateAndTime } from '../texts';
import { ActionButton, Handle, learnAccounts, Rows, Tabs, useList } from './parts';
import { texts } from './texts';
import { type Action, type Entry, kindOf } from './types';

const UNDOING: Partial<Record<Action, Action>> = { take_down: 'restore', suspend: 'unsuspend' };

const keyOf = (it: Entry) => it.id;
const actionOf = ({ change }: Entry) => (typeof change === 'object' && 'moderated' in change ? change.moderated : null);

/** What moderators and the operator did, newest first. Take-downs and suspensions can be undone here. */
export const Log = () => {
  const said = texts.value;
  const list = useList('log', keyOf, async (query) => {
    const { items: entries, accounts, next } = await call('get', '/v2/moderation/log', { query });
    learnAccounts(accounts);
    return { items: entries, next };
  });
  // Only the latest action on a subject can be undone.
  const latest = new Map<string, string>();
  for (const entry of list.items.value.toReversed()) {
    const taken = actionOf(entry);
    if (taken && taken.action !== 'dismiss' && !('conversation' in taken.subject))
      latest.set(JSON.stringify(taken.subject), entry.id);
  }
  const row = (entry: Entry) => {
    const { id, created_at: at, moderator, user, note } = entry;
    const taken = actionOf(entry);
    const undoing = taken && latest.get(JSON.stringify(taken.subject)) === id && UNDOING[taken.action];
    return (
      <li key={id} class="compact">
        <div>
          <header>
            <b>{titleOf(entry)}</b>
            {user && <Handle user={user} />}
          </header>
          <p class="faint">
            {moderator ? <Handle user={moderator} /> : said.operator} · <time dateTime={at}>{dateAndTime(at)}</time>
          </p>
          {note && <p dir="auto">{note}</p>}
        </div>
        {undoing && <ActionButton action={undoing} subject={taken.subject} onDone={() => list.refresh(true)} />}
      </li>
    );
  };
  return (
    <>
      <Tabs title={said.log} />
      <Rows list={list} empty={said.noEntries}>
        {row}
      </Rows>
    </>
  );
};

function titleOf({ change }: Entry) {
  const { changes, kinds } = texts.value;
  if (typeof change === 'string') return changes[change];
  if ('moderated' in change) return `${kinds[kindOf(change.moderated.subject)]}: ${changes[change.moderated.action]}`;
  if ('tag_barred' in change) return `#${change.tag_barred}: ${changes.tag_barred}`;
  if ('tag_unbarred' in change) return `#${change.tag_unbarred}: ${changes.tag_unbarred}`;
  return 'invitation_created' in change ? changes.invitation_created : changes.invitation_revoked;
}
