// Finds the formatting of a message: code blocks, `code`, **bold**, *italics* and ~~struck~~ text.
import { type Mark, marksOf } from '../posts/markup';

export type Span =
  string | { mark: Mark; written: string } | { style: 'code' | 'strong' | 'em' | 's'; spans: readonly Span[] };
export type Block = { code: string } | { text: string; spans: readonly Span[] };

// A word behind the opening fence names a language, if the code begins on the next line.
const FENCED = /\n?```(?:[\w+#-]*\n)?(.+?)\n?```\n?/s;
const STYLED = /`([^`\n]+)`|(?<![A-Za-z0-9*])(\*\*|\*|~~)(?![\s*~])(?:`[^`\n]+`|[^`\n])+?(?<!\s)\2(?![A-Za-z0-9*])/g;
const STYLES = { '**': 'strong', '*': 'em', '~~': 's' } as const;

/** The paragraphs and code blocks of a text. Signs without a partner stay as they are. */
export const blocksOf = (body: string): Block[] =>
  body.split(FENCED).flatMap((text, at): Block[] => {
    if (at % 2) return [{ code: text }];
    return text ? [{ text, spans: spansOf(text) }] : [];
  });

/** A text without the signs of its formatting. */
export const unformatted = (body: string) =>
  blocksOf(body)
    .map((it) => ('spans' in it ? it.spans.map(textIn).join('') : it.code))
    .join(' ');

function textIn(span: Span): string {
  if (typeof span === 'string') return span;
  return 'mark' in span ? span.written : span.spans.map(textIn).join('');
}

/** The links, mentions and hashtags of a text that are not in code. */
export const marksOutsideCode = (body: string) =>
  blocksOf(body).flatMap((it) => ('spans' in it ? it.spans.flatMap(marksIn) : []));

function marksIn(span: Span): Mark[] {
  if (typeof span === 'string') return [];
  return 'mark' in span ? [span.mark] : span.spans.flatMap(marksIn);
}

function spansOf(text: string) {
  const marks = marksOf(text);
  // Signs within a link are a part of it.
  const masked = marks.reduce(
    (it, { start, end }) => it.slice(0, start) + '@'.repeat(end - start) + it.slice(end),
    text,
  );
  const plain = (from: number, to: number) => {
    const spans: Span[] = [];
    let at = from;
    for (const mark of marks.filter((it) => it.start >= from && it.end <= to)) {
      spans.push(text.slice(at, mark.start), { mark, written: text.slice(mark.start, mark.end) });
      at = mark.end;
    }
    return [...spans, text.slice(at, to)];
  };
  const styled = (from: number, to: number): Span[] => {
    const spans: Span[] = [];
    let at = from;
    for (const { 0: found, 2: sign, index } of masked.slice(from, to).matchAll(STYLED)) {
      const [start, end] = [from + index, from + index + found.length];
      const span: Span = sign
        ? { style: STYLES[sign as keyof typeof STYLES], spans: styled(start + sign.length, end - sign.length) }
        : { style: 'code', spans: [text.slice(start + 1, end - 1)] };
      spans.push(...plain(at, start), span);
      at = end;
    }
    return [...spans, ...plain(at, to)].filter((it) => it !== '');
  };
  return styled(0, text.length);
}
