// Finds the links, mentions and hashtags of a text. The server has the same rules, with their reasons, in
// actors/social/src/posts/markup; both are tested with the cases in that folder.

/** `value` is the address of a link, the handle, or the normal form of the tag. */
export type Mark = { kind: 'link' | 'mention' | 'tag'; start: number; end: number; value: string };

const WORD = String.raw`\p{Alphabetic}\p{N}\p{M}_\u200C\u200D`;
const LATIN = String.raw`A-Za-z0-9_\xC0-\xD6\xD8-\xF6\xF8-\u024F\u0300-\u036F`;

const START = /[Hh][Tt][Tt][Pp][Ss]?:\/\/|(?<![A-Za-z0-9_.@/#-])[Ww]{3}\./g;
const HOST = new RegExp(String.raw`^(?:\[[0-9A-Fa-f:.]+\]|[\p{Alphabetic}\p{N}])[${WORD}.:@%-]*`, 'u');
const PATH = /^[/?#][^\p{White_Space}\p{Cc}\p{Bidi_Control}\u200B\uFEFF<>"`“”«»…。、，！？：；]*/u;
const [OPENING, CLOSING] = ['([{（［「『【〈《', ')]}）］」』】〉》'];
const LAST = new RegExp(String.raw`(?![\uFE0F\u20E3\u200C\u200D])[${WORD}/=#&%+@$-]`, 'u');
const CJK = /[\u3041-\u30FF\u3131-\u318E\u4E00-\u9FFF\uAC00-\uD7A3]/;
const PARTICLES = (
  '이 가 은 는 을 를 의 에 와 과 도 만 로 으로 에서 에게 부터 까지 처럼 보다 랑 이랑 나 이나 ' +
  '라고 이라고 라는 이라는 요 예요 이에요 입니다 이다 인데'
).split(' ');

const SIGN = new RegExp(`(?<![${LATIN}@#/&=])(?:@([A-Za-z0-9_]+)|[#＃]([${WORD}]+))`, 'gu');
const BEHIND_HANDLE = new RegExp(`^[${LATIN}@]`, 'u');
const TAG = new RegExp(`^[${WORD}]{1,60}$`, 'u');

/** The marks of a text, in their order. */
export function marksOf(text: string): Mark[] {
  const marks: Mark[] = [];
  let from = 0;
  for (const { 0: prefix, index: start } of text.matchAll(START)) {
    const rest = start < from ? '' : linkBehind(text.slice(start + prefix.length));
    if (!rest) continue;
    const end = start + prefix.length + rest.length;
    const value = `${prefix.endsWith('.') ? 'https://' : ''}${prefix}${rest}`;
    marks.push(...namesOf(text, from, start), { kind: 'link', start, end, value });
    from = end;
  }
  return [...marks, ...namesOf(text, from, text.length)];
}

/** Host and path at the start of a text. */
function linkBehind(text: string) {
  const host = HOST.exec(text)?.[0];
  if (!host) return '';
  const path = balanced(PATH.exec(text.slice(host.length))?.[0] ?? '');
  const link = trimmed([...host, ...path]);
  const at = link.findLastIndex((it) => !CJK.test(it)) + 1;
  const before = link[at - 1] ?? '';
  const isSentence =
    /[a-z,!']/.test(before) ||
    (at > 0 && CLOSING.includes(before)) ||
    (!path && /[A-Z0-9]/.test(before)) ||
    (/[A-Z0-9/]/.test(before) && areParticles(link.slice(at).join('')));
  return (isSentence ? trimmed(link.slice(0, at)) : link).join('');
}

/** A path up to the first bracket without a partner. */
function balanced(path: string) {
  const open: number[] = [];
  for (let at = 0; at < path.length; at++) {
    if (OPENING.includes(path[at]!)) open.push(at);
    const kind = CLOSING.indexOf(path[at]!);
    if (kind < 0) continue;
    if (path[open.at(-1) ?? -1] !== OPENING[kind]) return path.slice(0, open[0] ?? at);
    open.pop();
  }
  return path.slice(0, open[0]);
}

const trimmed = (link: string[]) =>
  link.slice(0, link.findLastIndex((it) => LAST.test(it) || CLOSING.includes(it)) + 1);

const areParticles = (word: string) =>
  PARTICLES.some((it) => word === it || (word.startsWith(it) && PARTICLES.includes(word.slice(it.length))));

/** The mentions and tags of a part of a text that has no link. */
function namesOf(whole: string, from: number, to: number): Mark[] {
  const text = whole.slice(from, to);
  return [...text.matchAll(SIGN)].flatMap(({ 0: found, 1: handle, 2: tag, index }) => {
    const end = index + found.length;
    const value = handle ? handleOf(handle, text.slice(0, index), text.slice(end)) : tagOf(tag!);
    return value ? [{ kind: handle ? 'mention' : 'tag', start: from + index, end: from + end, value }] : [];
  });
}

function handleOf(name: string, before: string, behind: string) {
  const isMail = /\p{Alphabetic}$/u.test(before) && /^\.[A-Za-z]/.test(behind);
  return name.length < 3 || name.length > 30 || isMail || BEHIND_HANDLE.test(behind) ? null : name.toLowerCase();
}

function tagOf(name: string) {
  const tag = name.normalize('NFKC').toLowerCase().normalize('NFKC');
  return TAG.test(tag) && /\p{Alphabetic}/u.test(tag) ? tag : null;
}

const PATH_CHARACTERS_SHOWN = 24;

/** What a link is called: its whole host, and the start of its path. A user name could pose as the host, and is left out. */
export function labelOf(address: string) {
  const [, host, path] = /^[^/]*\/\/(?:[^/?#\\]*@)?(?:www\.)?([^/?#]*)(.*)$/i.exec(address)!;
  const shown = [...readable(path === '/' ? '' : path!)];
  const isLong = shown.length > PATH_CHARACTERS_SHOWN + 1;
  return host + (isLong ? `${shown.slice(0, PATH_CHARACTERS_SHOWN).join('')}…` : shown.join(''));
}

/** A path with its percent-encoded letters decoded. Spaces and invisible characters stay encoded. */
function readable(path: string) {
  try {
    return decodeURI(path).replace(/[\p{C}\p{Z}]/gu, encodeURIComponent);
  } catch {
    // It is not UTF-8.
    return path;
  }
}
