import { useSignal } from '@preact/signals';
import { call } from '../api/client';
import { Choice } from '../parts/Choice';
import { HANDLE_PATTERN, handleIn } from '../parts/fields';
import { me } from '../state';
import { texts as common, date } from '../texts';
import { ActionButton, Handle, learnAccounts, Rows, Tabs, useList } from './parts';
import { texts } from './texts';
import type { Account, Action } from './types';

type Standing = Account['standing'];

/** The actions that apply to each standing, with the standing after them. */
const ACTIONS: Record<Standing, readonly [Action, Standing | null][]> = {
  active: [['suspend', 'suspended']],
  pending: [
    ['reject', null],
    ['approve', 'active'],
  ],
  suspended: [['unsuspend', 'active']],
};

const keyOf = (it: Account) => it.user;

/** All accounts, newest first, by standing or handle. */
export const Accounts = () => {
  const standing = useSignal<Standing | 'all'>('all');
  const handle = useSignal('');
  const said = texts.value;
  const list = useList(`${standing.value} ${handle.value}`, keyOf, async (page) => {
    const query = {
      ...page,
      ...(standing.value !== 'all' && { standing: standing.value }),
      ...(handle.value && { handle: handle.value }),
    };
    const { items: accounts, next } = await call('get', '/v2/moderation/accounts', { query });
    learnAccounts(accounts);
    return { items: accounts, next };
  });
  const choose = (value: typeof standing.value) => {
    standing.value = value;
  };
  const search = (event: SubmitEvent) => {
    event.preventDefault();
    const fields = new FormData(event.currentTarget as HTMLFormElement);
    handle.value = handleIn(String(fields.get('handle')));
  };
  const change = (account: Account, to: Standing | null) => {
    if (!to) return list.remove(account.user);
    const changed = { ...account, standing: to, reason: null };
    learnAccounts([changed]);
    list.replace(changed);
  };
  const options = { all: said.all, ...said.standings };
  return (
    <>
      <Tabs title={said.accounts} />
      <div class="moderation-tools">
        <Choice title={said.show} name="standing" value={standing.value} options={options} onChoose={choose} />
        <form onSubmit={search}>
          <label class="field">
            {common.value.handle}
            <input name="handle" type="search" autocapitalize="none" pattern={HANDLE_PATTERN} />
          </label>
          <button type="submit" class="button">
            {said.find}
          </button>
        </form>
      </div>
      <Rows list={list} empty={said.noAccounts}>
        {(it) => (
          <li key={it.user} class="compact">
            <div>
              <header>
                <Handle user={it.user} />
                {it.display_name && <bdi>{it.display_name}</bdi>}
              </header>
              <p class="faint">
                {said.standings[it.standing]} · {date(it.created_at)}
              </p>
              {it.reason && <p dir="auto">{it.reason}</p>}
            </div>
            <div class="row">
              {it.user !== me.value?.user &&
                ACTIONS[it.standing].map(([action, to]) => (
                  <ActionButton
                    key={action}
                    action={action}
                    subject={{ account: it.user }}
                    onDone={() => change(it, to)}
                  />
                ))}
            </div>
          </li>
        )}
      </Rows>
    </>
  );
};
