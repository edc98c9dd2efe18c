import type { Schemas } from 'roost-sdk';
import { call } from '../api/client';
import { learnPeople, type Person } from '../people';
import { Face } from './Face';
import { Icon } from './Icon';
import { Name } from './Name';

export type Suggestion = { kind: Schemas['SuggestionKind']; text: string; person?: Person | null };

/** Asks how a text may go on. It is not repeated: a failure only costs the suggestions for one key. */
export async function readSuggestions(q: string): Promise<Suggestion[]> {
  const { items: suggestions } = await call('get', '/v2/suggestions', { query: { q }, retry: false });
  learnPeople(suggestions.flatMap((it) => it.person ?? []));
  return suggestions;
}

const ICONS = { history: 'waiting', popular: 'search', person: 'user', tag: 'channel' } as const;

/** The content of an option in a list of suggestions. */
export const SuggestionText = ({ kind, text, person }: Suggestion) => (
  <>
    {person ? <Face {...person} /> : <Icon name={ICONS[kind]} />}
    <span>{person ? <Name {...person} author={person.user} /> : <bdi>{text}</bdi>}</span>
  </>
);
