import { useSignal } from '@preact/signals';
import { call } from '../api/client';
import { Choice } from '../parts/Choice';
import { addressOf } from '../pictures/address';
import { Pictures } from '../pictures/Pictures';
import { ago } from '../texts';
import { useVideo } from '../videos/known';
import { ActionButton, accountOf, Handle, learnAccounts, Rows, Tabs, useList } from './parts';
import { texts } from './texts';
import { type Case, type Content, kindOf } from './types';

const keyOf = (it: Case) => JSON.stringify(it.subject);

/** The open reports, and what was taken down after a report. */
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

const CaseRow = ({ of: { subject, content, reports }, isOpen, onClosed }: Props) => {
  const said = texts.value;
  const kind = kindOf(subject);
  const owner = content && accountOf(content.owner);
  const onSuspended = () => {
    if (owner) learnAccounts([{ ...owner, standing: 'suspended' }]);
    if (kind === 'account') onClosed();
  };
  return (
    <li>
      <header>
        <b>{said.kinds[kind]}</b>
        {content && <Handle user={content.owner} />}
        {owner && owner.standing !== 'active' && <span class="badge">{said.standings[owner.standing]}</span>}
      </header>
      {content ? <Shown content={content} /> : <p class="faint">{said.subjectDeleted}</p>}
      <ul class="reports">
        {reports.map(({ reporter, reason, comment, created_at }) => (
          <li key={reporter}>
            <span class="faint">
              <Handle user={reporter} /> · {said.reasons[reason]} · <time dateTime={created_at}>{ago(created_at)}</time>
            </span>
            {comment && <p dir="auto">{comment}</p>}
          </li>
        ))}
      </ul>
      <div class="row">
        <ActionButton action={isOpen ? 'dismiss' : 'restore'} subject={subject} onDone={onClosed} />
        {owner?.standing === 'active' && (
          <ActionButton action="suspend" subject={{ account: owner.user }} onDone={onSuspended} />
        )}
        {isOpen && content && kind !== 'account' && (
          <ActionButton action="take_down" subject={subject} onDone={onClosed} />
        )}
      </div>
    </li>
  );
};

/** The texts and files of a subject. Files that are taken down are not served. */
const Shown = ({ content: { owner, texts: all, files, is_taken_down } }: { content: Content }) => {
  if (!all.length && !files.length) return null;
  return (
    <blockquote>
      {all.map((text) => (
        <p key={text} dir="auto">
          {text}
        </p>
      ))}
      {!is_taken_down &&
        files.map(({ file, is_picture }) =>
          is_picture ? (
            <a key={file} href={addressOf(owner, file, 'large')} target="_blank">
              <img src={addressOf(owner, file, 'small')} alt={texts.value.openFile} />
            </a>
          ) : (
            <OtherFile key={file} owner={owner} file={file} />
          ),
        )}
    </blockquote>
  );
};

/** A video is played, since only its owner gets the original. Other files are downloaded. */
const OtherFile = ({ owner, file }: { owner: string; file: string }) => {
  const { video } = useVideo(file);
  if (!video) return null;
  if (video !== 'gone' && video.source) {
    const { width, height, duration_ms } = video.source;
    const shown = { file, width, height, duration_ms, blurhash: '', is_animated: false, description: null };
    return <Pictures owner={owner} pictures={[shown]} />;
  }
  return (
    <a href={addressOf(owner, file, 'original')} target="_blank">
      {texts.value.openFile}
    </a>
  );
};
