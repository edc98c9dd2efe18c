import type { ComponentChild } from 'preact';
import { breaksAnywhere, linkOf } from '../posts/Body';
import { blocksOf, type Span } from './format';

function show(span: Span): ComponentChild {
  if (typeof span === 'string') return span;
  if ('style' in span) return <span.style dir="auto">{span.spans.map(show)}</span.style>;
  const isEveryone = span.mark.kind === 'mention' && span.mark.value === 'everyone';
  return isEveryone ? <b dir="ltr">{span.written}</b> : linkOf(span.mark, span.written);
}

/** The text of a message with its formatting and links. All of it is in text nodes. */
export const Formatted = ({ text }: { text: string }) => (
  <>
    {blocksOf(text).map((it, at) =>
      'code' in it ? (
        <pre key={at} dir="ltr">
          {it.code}
        </pre>
      ) : (
        <p key={at} dir="auto" style={breaksAnywhere(it.text) ? { wordBreak: 'normal' } : undefined}>
          {it.spans.map(show)}
        </p>
      ),
    )}
  </>
);
