import type { ComponentChildren } from 'preact';
import { labelOf, type Mark, marksOf } from './markup';

/** The link of a mark. Its own direction keeps the text before it from turning it round. */
export function linkOf({ kind, value }: Mark, written: string) {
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

/** The text of a post in any language, with its links. */
export const Body = ({ text }: { text: string }) => {
  if (!text) return null;
  const parts: ComponentChildren[] = [];
  let end = 0;
  for (const mark of marksOf(text)) {
    parts.push(text.slice(end, mark.start), linkOf(mark, text.slice(mark.start, mark.end)));
    end = mark.end;
  }
  return (
    <p dir="auto" style={breaksAnywhere(text) ? { wordBreak: 'normal' } : undefined}>
      {parts}
      {text.slice(end)}
    </p>
  );
};
