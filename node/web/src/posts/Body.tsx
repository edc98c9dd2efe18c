import { type ComponentChildren, createContext } from 'preact';
import { useContext } from 'preact/hooks';
import type { Post } from 'roost-sdk';
import { handleOf } from '../people';
import { contained } from '../userText';
import { labelOf, type Mark, marksOf } from './markup';

/** The link of a mark. Its own direction keeps the text before it from turning it round. */
export function linkOf({ kind, value }: Mark, written: ComponentChildren) {
  if (kind === 'link') {
    return (
      <a href={value} title={value} dir="ltr" target="_blank" rel="noopener nofollow">
        {labelOf(value)}
      </a>
    );
  }
  return kind === 'mention' ? (
    <a href={`/u/${value}`} dir="ltr">
      {written}
    </a>
  ) : (
    <a class="tag" href={`/tags/${encodeURIComponent(value)}`} dir="auto">
      {written}
    </a>
  );
}

// Chinese and Japanese break anywhere, while the rest of the app keeps words whole, as Korean wants it.
export const breaksAnywhere = (text: string) =>
  /[\p{Script=Han}\p{Script=Hiragana}\p{Script=Katakana}]/u.test(text) && !/\p{Script=Hangul}/u.test(text);

/** The words that a search has found in a post, as a pattern with one group. */
export const Matches = createContext<RegExp | null>(null);

export const highlighted = (text: string, matches: RegExp | null) =>
  matches ? text.split(matches).map((it, at) => (at % 2 ? <mark key={at}>{contained(it)}</mark> : it)) : text;

/** A mention leads to the account that was meant, whatever its handle is now. */
function current(mark: Mark, mentions: Post['mentions'] = []): Mark {
  const meant = mark.kind === 'mention' && mentions.find((it) => it.handle === mark.value);
  return meant ? { ...mark, value: handleOf(meant.user) ?? mark.value } : mark;
}

/** The text of a post in any language, with its links. */
export const Body = ({ text, mentions }: { text: string; mentions?: Post['mentions'] }) => {
  const matches = useContext(Matches);
  const slice = (from: number, to?: number) => highlighted(text.slice(from, to), matches);
  if (!text) return null;
  const parts: ComponentChildren[] = [];
  let end = 0;
  for (const mark of marksOf(text)) {
    parts.push(slice(end, mark.start), linkOf(current(mark, mentions), slice(mark.start, mark.end)));
    end = mark.end;
  }
  return (
    <p dir="auto" style={breaksAnywhere(text) ? { wordBreak: 'normal' } : undefined}>
      {parts}
      {slice(end)}
    </p>
  );
};
