// Components that the pages of moderators share.
import { signal, useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useEffect, useMemo } from 'preact/hooks';
import { LiveList, type Page } from 'roost-sdk';
import { place } from '../address';
import { call } from '../api/client';
import { Dialog } from '../parts/Dialog';
import { Empty } from '../parts/Empty';
import { Ghosts } from '../parts/Ghosts';
import { Problem } from '../parts/Problem';
import { useWork } from '../parts/work';
import { texts as common } from '../texts';
import { useTitle } from '../title';
import { texts } from './texts';
import type { Account, Action, Subject } from './types';

/** The heading and the tabs. */
export const Tabs = ({ title }: { title: string }) => {
  const { reports, accounts, tags, invitations, log } = texts.value;
  const tabs = {
    '/moderation': reports,
    '/moderation/accounts': accounts,
    '/moderation/tags': tags,
    '/moderation/invitations': invitations,
    '/moderation/log': log,
  };
  useTitle(title);
  return (
    <>
      <h1 class="title">{common.value.moderation}</h1>
      <nav class="tabs moderation-tabs" aria-label={common.value.moderation}>
        {Object.entries(tabs).map(([address, name]) => (
          <a key={address} href={address} aria-current={place.value.path === address ? 'page' : undefined}>
            {name}
          </a>
        ))}
      </nav>
    </>
  );
};

type Read<Item> = (query: { cursor?: string }) => Promise<Page<Item, string>>;

/** A list that begins anew when `name` changes. */
export function useList<Item>(name: string, keyOf: (item: Item) => string, read: Read<Item>) {
  const list = useMemo(
    () => new LiveList({ keyOf, read: (cursor) => read(cursor === null ? {} : { cursor: String(cursor) }) }),
    [name],
  );
  useEffect(() => void list.more(), [list]);
  return list;
}

type RowsProps<Item> = { list: LiveList<Item>; empty: string; children: (item: Item) => ComponentChildren };

/** The rows of a list, and a button for its next page. */
export function Rows<Item>({ list, empty, children }: RowsProps<Item>) {
  const [items, isLoading, problem] = [list.items.value, list.isLoading.value, list.problem.value];
  return (
    <>
      <ul class="moderation-rows">{items.map(children)}</ul>
      <Problem error={problem} onRetry={list.retry} />
      {isLoading && !items.length && <Ghosts />}
      {!isLoading && list.isWhole && !items.length && <Empty title={empty} />}
      {!isLoading && !list.isWhole && !problem && (
        <button type="button" class="button moderation-more" onClick={list.more}>
          {texts.value.showMore}
        </button>
      )}
    </>
  );
}

const known = signal<Record<string, Account>>({});

/** Remembers the accounts that came with a page. */
export function learnAccounts(accounts: readonly Account[]) {
  known.value = { ...known.value, ...Object.fromEntries(accounts.map((it) => [it.user, it])) };
}

export const accountOf = (user: string) => known.value[user];

/** The handle of an account, as a link to its profile. */
export const Handle = ({ user }: { user: string }) => {
  const account = accountOf(user);
  if (!account) return <span>{texts.value.deletedAccount}</span>;
  return <a href={`/u/${account.handle}`}>@{account.handle}</a>;
};

const DANGEROUS: readonly Action[] = ['take_down', 'suspend', 'reject'];

type ActionProps = { action: Action; subject: Subject; onDone: () => void };

/** Takes an action after a confirmation, which asks for a note. */
export const ActionButton = ({ action, subject, onDone }: ActionProps) => {
  const isAsking = useSignal(false);
  const { isBusy, error, run } = useWork();
  const said = texts.value;
  const look = DANGEROUS.includes(action) ? 'button danger' : 'button';
  const ask = (isOpen: boolean) => () => {
    isAsking.value = isOpen;
  };
  const send = (event: SubmitEvent) => {
    event.preventDefault();
    const note = String(new FormData(event.currentTarget as HTMLFormElement).get('note')).trim();
    void run(async () => {
      await call('post', '/v2/moderation/actions', { body: { action, subject, note } });
      isAsking.value = false;
      onDone();
    });
  };
  return (
    <>
      <button type="button" class={look} onClick={ask(true)}>
        {said.actions[action]}
      </button>
      {isAsking.value && (
        <Dialog title={said.actions[action]} onClose={ask(false)}>
          <form class="moderation-form" onSubmit={send}>
            <p>{said.effects[action === 'take_down' && 'conversation' in subject ? 'reset' : action]}</p>
            <label class="field">
              {said.note}
              <textarea name="note" dir="auto" maxLength={500} />
            </label>
            <Problem error={error.value} />
            <div class="row">
              <button type="button" class="button" onClick={ask(false)}>
                {common.value.cancel}
              </button>
              <button type="submit" class={look} disabled={isBusy}>
                {said.actions[action]}
              </button>
            </div>
          </form>
        </Dialog>
      )}
    </>
  );
};
