// The state of a search: what is asked, which the address has too, and what was found.
import { useSignal } from '@preact/signals';
import { useLayoutEffect, useMemo } from 'preact/hooks';
import { Refusal, type Routes } from 'roost-sdk';
import { place } from '../address';
import { call } from '../api/client';
import { TYPING_PAUSE_MS, useAnswer } from '../parts/answer';
import { learn, learnPeople } from '../people';
import { learnEngagement } from '../posts/engagement';
import { me } from '../state';
import { type Page, type Query, queryIn, queryString, TABS, unremembered } from './rules';

type Fields = NonNullable<Routes['GET /v2/search']['query']>;
/** The pages that were read so far, as one, and the fields with which more are read. */
type Found = Page & { fields: Fields };
type Cause = 'opened' | 'typed' | 'chosen' | 'submitted';

export type Searching = ReturnType<typeof useSearch>;

/** The results shown last, for a user who comes back from one of them. */
let last: { visit: string; found: Found | null } | null = null;

/** Searches everything, or the messages of one conversation. */
export function useSearch(conversation?: string) {
  const asked = useSignal({ query: queryIn(location.search), cause: 'opened' as Cause, turn: 0 });
  const { query, cause, turn } = asked.value;
  const visit = () => `${me.value?.user} ${place.value.entry} ${location.href}`;
  const kept = useMemo(() => (last?.visit === visit() ? last.found : null), []);
  const load = async () => {
    history.replaceState(history.state, '', location.pathname + queryString(query));
    if (cause === 'opened' && kept) return kept;
    if (!query.q.trim()) return null;
    return readFirst(query, cause, conversation).catch((error) => {
      if (!(query.isTyping && error instanceof Refusal && error.code === 'search_query_empty')) throw error;
      return null;
    });
  };
  const { value, error } = useAnswer(String(turn), load, cause === 'typed' ? TYPING_PAUSE_MS : 0);
  const found = value.value ?? (cause === 'opened' ? kept : null);
  useLayoutEffect(() => {
    last = { visit: visit(), found };
  }, [found]);

  const ask = (cause: Cause, changes: Partial<Query>) => {
    asked.value = { query: { ...asked.value.query, ...changes }, cause, turn: asked.value.turn + 1 };
  };
  return {
    query,
    found,
    error: error.value,
    isOpening: cause === 'opened' && query.q.trim() !== '' && !query.isTyping && !found && !error.value,
    type: (q: string) => ask('typed', { q, isTyping: true }),
    choose: (changes: Partial<Query>) => ask('chosen', changes),
    submit: (q: string) => ask('submitted', { q: q.trim(), isTyping: false }),
    readMore: async () => {
      if (!found?.next) return;
      const { items, next, is_partial } = await read({ ...found.fields, cursor: found.next });
      if (value.value !== found) return;
      const all = [...found.items, ...items];
      value.value = { ...found, items: all, next: next ?? null, is_partial: found.is_partial || is_partial };
    },
  };
}

async function readFirst(query: Query, cause: Cause, conversation: string | undefined): Promise<Found> {
  const { q, sort, tab } = query;
  const quiet = { ...unremembered(query), sort };
  if (conversation) return read({ ...quiet, conversation });
  const fields = cause === 'submitted' ? { q, sort } : quiet;
  if (tab === 'all') return read(fields, { facets: true });
  // Facets count only the kinds that are asked for, and the tabs need all.
  const { facets = null, matching } = await read(fields, { facets: true, limit: 1 });
  return { ...(await read({ ...quiet, kind: TABS[tab].join(), matching })), facets };
}

/** `once`: fields that later pages do without. */
async function read(fields: Fields, once: Fields = {}): Promise<Found> {
  const page = await call('get', '/v2/search', { query: { ...fields, ...once }, retry: false });
  learn(page.items.flatMap((it) => it.post ?? []));
  for (const { post } of page.items) if (post) learnEngagement(post.post, post.engagement);
  learnPeople(page.items.flatMap((it) => it.person ?? []));
  return { ...page, fields };
}
