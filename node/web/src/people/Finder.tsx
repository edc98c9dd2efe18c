import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { call } from '../api/client';
import { useAnswer } from '../parts/answer';
import { HANDLE_PATTERN, handleIn } from '../parts/fields';
import { Icon } from '../parts/Icon';
import { Problem } from '../parts/Problem';
import { texts } from '../texts';
import { isolated } from '../userText';

const FOUND_MAX = 5;
const TYPED_CHARS_MAX = 100;
const HANDLE = new RegExp(`^${HANDLE_PATTERN}$`);

/** Finds users by handle or name. `row` draws each. */
export const Finder = ({ row }: { row: (user: string) => ComponentChildren }) => {
  const wanted = useSignal('');
  const q = wanted.value;
  const { value, error } = useAnswer(/[\p{L}\p{N}]/u.test(q) ? q : null, () => find(q));
  const { findPeople, nobodyCalled } = texts.value;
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
            maxLength={TYPED_CHARS_MAX}
            onInput={(event) => {
              wanted.value = handleIn(event.currentTarget.value);
            }}
          />
        </span>
      </label>
      <div role="status">
        {value.value?.length === 0 && <p>{nobodyCalled(isolated(q))}</p>}
        {value.value?.map(row)}
      </div>
      <Problem error={error.value} />
    </search>
  );
};

/** The owner of a whole handle comes first, and is found also where search is off. */
async function find(q: string) {
  const path = { handle: q.toLowerCase() };
  const owner = HANDLE.test(q) ? call('get', '/v2/handles/{handle}', { path }).catch(() => null) : null;
  const query = { q, kind: 'person', typing: true, limit: FOUND_MAX };
  const page = await call('get', '/v2/search', { query, retry: false }).catch(async (error) => {
    if (!(await owner)) throw error;
  });
  const people = [await owner, ...(page?.items.map((it) => it.person) ?? [])];
  return [...new Set(people.flatMap((it) => it?.user ?? []))];
}
