import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';
import { call, Refusal } from '../api/client';
import { following } from '../following';
import { Empty } from '../parts/Empty';
import { Ghosts } from '../parts/Ghosts';
import { Icon } from '../parts/Icon';
import { LongList } from '../parts/LongList';
import { Person } from '../parts/Person';
import { Problem } from '../parts/Problem';
import { Suggested } from '../people/Suggested';
import { PeopleTabs } from '../people/Tabs';
import { texts } from '../texts';
import { useTitle } from '../title';

/** Finding people, and whom one follows. */
export const People = () => {
  const { people, youFollow } = texts.value;
  useTitle(people);
  return (
    <>
      <h1 class="title">{people}</h1>
      <PeopleTabs at="/people" />
      <Search row={row} />
      <Suggested />
      <h2 class="section">
        {youFollow} {following.value && <span class="count">{following.value.length}</span>}
      </h2>
      <Followed />
    </>
  );
};

const keyOf = (user: string) => user;
const row = (user: string) => <Person user={user} />;

const Followed = () => {
  const { followNobody, followNobodyMore, seeEveryone, youFollow } = texts.value;
  if (!following.value) return <Ghosts />;
  if (following.value.length) {
    return (
      <LongList items={following.value} keyOf={keyOf} role="list" label={youFollow}>
        {row}
      </LongList>
    );
  }
  return (
    <Empty title={followNobody}>
      <p>{followNobodyMore}</p>
      <a class="button" href="/everyone">
        {seeEveryone}
      </a>
    </Empty>
  );
};

const PAUSE = 250; // While one still types.
const HANDLE = /^[a-z0-9_]{3,30}$/;

/** Finds a user by handle. `row` draws who was found. */
export const Search = ({ row }: { row: (user: string) => ComponentChildren }) => {
  const typed = useSignal('');
  const found = useSignal<{ user: string; handle: string } | null>(null);
  const error = useSignal<unknown>(null);
  const wanted = typed.value.trim().replace(/^@/, '').toLowerCase();
  const { findPeople, findHint, nobodyCalled } = texts.value;

  useEffect(() => {
    found.value = error.value = null;
    if (!HANDLE.test(wanted)) return;
    let isOver = false;
    const timer = setTimeout(async () => {
      const asked = call('get', '/v1/handles/{handle}', { path: { handle: wanted } });
      const [it, reason] = await asked.then(
        (it) => [it, null] as const,
        (reason: unknown) => [null, reason] as const,
      );
      if (isOver) return;
      found.value = it;
      error.value = reason;
    }, PAUSE);
    return () => {
      isOver = true;
      clearTimeout(timer);
    };
  }, [wanted]);

  const isNobody = error.value instanceof Refusal && error.value.code === 'handle_unknown';
  return (
    <search class="search">
      <label class="field">
        {findPeople}
        <span class="with-icon">
          <Icon name="search" />
          <input
            type="search"
            autocapitalize="none"
            autocomplete="off"
            spellcheck={false}
            value={typed}
            onInput={(event) => {
              typed.value = event.currentTarget.value;
            }}
          />
        </span>
        <small>{findHint}</small>
      </label>
      <div role="status">
        {isNobody && <p>{nobodyCalled(wanted)}</p>}
        {found.value && row(found.value.user)}
      </div>
      {!isNobody && <Problem error={error.value} />}
    </search>
  );
};
