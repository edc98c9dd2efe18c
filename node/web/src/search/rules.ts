// Rules of search that need no browser.
import type { Routes, Schemas } from 'roost-sdk';

export type Page = Routes['GET /v2/search']['reply'];
export type Result = Schemas['SearchResult'];
export type Snippet = Result['snippet'];

/** The server's limit. */
export const QUERY_CHARS_MAX = 300;

/** The kinds of each tab. */
export const TABS = {
  all: [],
  posts: ['post', 'comment'],
  people: ['person'],
  tags: ['tag'],
  videos: ['video'],
  pages: ['page'],
  files: ['file'],
  drive: ['drive'],
  messages: ['message'],
} satisfies Record<string, Result['kind'][]>;
export type Tab = keyof typeof TABS;
export const PRIVATE_TABS: readonly Tab[] = ['files', 'drive', 'messages'];
export const SORTS = ['relevance', 'newest', 'oldest'] as const;

/** A search, as the address has it. `isTyping`: it was not submitted, so its last word is a prefix. */
export type Query = { q: string; tab: Tab; sort: (typeof SORTS)[number]; isTyping: boolean };

/** The search in the query string of an address. Unknown values are ignored. */
export function queryIn(search: string): Query {
  const given = new URLSearchParams(search);
  return {
    q: given.get('q') ?? '',
    tab: (Object.keys(TABS) as Tab[]).find((it) => it === given.get('tab')) ?? 'all',
    sort: SORTS.find((it) => it === given.get('sort')) ?? 'relevance',
    isTyping: given.has('typing'),
  };
}

/** The query string of a search with its `?`, without default values. */
export function queryString({ q, tab, sort, isTyping }: Query) {
  const written = new URLSearchParams({
    ...(q && { q }),
    ...(tab !== 'all' && { tab }),
    ...(sort !== 'relevance' && { sort }),
    ...(q && isTyping && { typing: '1' }),
  }).toString();
  return written && `?${written}`;
}

/** The fields that repeat a search without entering it in the history. A space ends the last word. */
export const unremembered = ({ q, isTyping }: Query) => ({
  q: isTyping || q.length >= QUERY_CHARS_MAX ? q : `${q} `,
  typing: true,
});

/** The number of results on a tab. */
export function countOf(tab: Tab, counts: readonly Schemas['KindCount'][]) {
  const kinds: readonly string[] = TABS[tab];
  return counts.filter((it) => tab === 'all' || kinds.includes(it.kind)).reduce((sum, it) => sum + it.count, 0);
}

/** A snippet without a heading that is shown elsewhere. One that begins otherwise stays whole. */
export function behind(heading: string, snippet: Snippet): Snippet {
  const whole = snippet.map((it) => it.text).join('');
  let left = whole.startsWith(heading) ? heading.length : 0;
  return snippet.flatMap((it) => {
    const text = it.text.slice(left);
    left = Math.max(0, left - it.text.length);
    return text ? [{ ...it, text }] : [];
  });
}

/** A pattern that finds the matches of a snippet in the whole text, but not in the middle of Latin words. */
export function patternOf(snippet: Snippet) {
  const words = snippet
    .flatMap((it) => (it.is_match && it.text ? it.text : []))
    .sort((one, other) => other.length - one.length)
    .map((it) => it.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&').replace(/^(?=[a-z])/i, '(?<![a-z])'));
  return words.length ? new RegExp(`(${words.join('|')})`, 'iu') : null;
}
