import { useSignal } from '@preact/signals';
import { call } from '../api/client';
import { Choice } from '../parts/Choice';
import { ago, date } from '../texts';
import { Shown } from './Shown';
import { ActionButton, accountOf, Handle, learnAccounts, Rows, Tabs, useList } from './parts';
import { texts } from './texts';
import { type Case, type Content, kindOf } from './types';

const keyOf = (it: Case) => JSON.stringify(it.subject);
const versionOf = (it?: Content | null) => JSON.stringify([it?.texts, it?.other_texts, it?.custom, it?.files]);

/** The open reports, and what was taken down or suspended after a report. */
export const Queue = () => {
  const state = useSignal<'open' | 'taken_down'>('open');
  const said = texts.value;
  const list = useList(state.value, keyOf, async (query) => {
    const page = await call('get', '/v2/moderation/cases', { query: { ...query, state: state.value } });
    learnAccounts(page.accounts);
    return { items: page.items, next: page.next };
  });
  const choose = (value: typeof state.value) => {
    state.value = value;
  };
  return (
    <>
      <Tabs title={said.reports} />
      <div class="moderation-tools">
        <Choice title={said.show} name="state" value={state.value} options={said.states} onChoose={choose} />
      </div>
      <Rows list={list} empty={said.noReports}>
        {(it) => (
          <CaseRow key={keyOf(it)} of={it} isOpen={state.value === 'open'} onClosed={() => list.remove(keyOf(it))} />
        )}
      </Rows>
    </>
  );
};

type Props = { of: Case; isOpen: boolean; onClosed: () => void };

const CaseRow = ({ of: { subject, content, evidence, reports }, isOpen, onClosed }: Props) => {
  const said = texts.value;
  const kind = kindOf(subject);
  // A group may have passed to another owner since the report.
  const user = (evidence[0]?.content ?? content)?.owner;
  const owner = user ? accountOf(user) : undefined;
  const isChanged = versionOf(content) !== versionOf(evidence.at(-1)?.content);
  const onSuspended = () => {
    if (owner) learnAccounts([{ ...owner, standing: 'suspended' }]);
    if (isOpen && kind === 'account') onClosed();
  };
  return (
    <li>
      <header>
        <b>{said.kinds[kind]}</b>
        {user && <Handle user={user} />}
        {owner && owner.standing !== 'active' && <span class="badge">{said.standings[owner.standing]}</span>}
      </header>
      {evidence.map((it) => (
        <Shown key={it.created_at} content={it.content} caption={said.asReported(date(it.expires_at))} />
      ))}
      {content && isChanged && <Shown content={content} caption={said.asItIs} />}
      {!content && <p class="faint">{said.subjectDeleted}</p>}
      <ul class="reports">
        {reports.map(({ reporter, reason, comment, created_at }) => (
          <li key={`${reporter} ${created_at}`}>
            <span class="faint">
              <Handle user={reporter} /> · {said.reasons[reason]} · <time dateTime={created_at}>{ago(created_at)}</time>
            </span>
            {comment && <p dir="auto">{comment}</p>}
          </li>
        ))}
      </ul>
      <div class="row">
        {(isOpen || (kind !== 'account' && kind !== 'conversation')) && (
          <ActionButton action={isOpen ? 'dismiss' : 'restore'} subject={subject} onDone={onClosed} />
        )}
        {owner?.standing === 'active' && (
          <ActionButton action="suspend" subject={{ account: owner.user }} onDone={onSuspended} />
        )}
        {isOpen && (content || evidence.length > 0) && kind !== 'account' && (
          <ActionButton action="take_down" subject={subject} onDone={onClosed} />
        )}
      </div>
    </li>
  );
};
