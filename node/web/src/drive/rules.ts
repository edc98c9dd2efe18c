// Rules of the drive that need no browser.
import type { Schemas } from 'roost-sdk';

export type { Schemas };
export type Entry = Schemas['DriveEntry'];
export type Role = Schemas['Role'];
/** A path in one's own drive, or below a shared folder or link. */
export type Location = { path: string; share?: string };

export const namesOf = (path: string) => path.split('/').filter(Boolean);
export const join = (...paths: string[]) => `/${paths.flatMap(namesOf).join('/')}`;
export const parentOf = (path: string) => join(...namesOf(path).slice(0, -1));

const folded = (path: string) => join(path).normalize().toLowerCase();
/** The server compares names without letter case and Unicode form. */
export const isSamePath = (one: string, other: string) => folded(one) === folded(other);

export const mayEdit = (role: Role) => role === 'editor' || role === 'owner';

export function locationIn(search: string): Location {
  const given = new URLSearchParams(search);
  const share = given.get('share');
  return { path: join(given.get('path') ?? ''), ...(share && { share }) };
}

export const pageAddress = (at: Location) => `/drive?${new URLSearchParams(at)}`;

export const contentAddress = (at: Location, more: Record<string, string> = {}) =>
  `/v2/drive/content?${new URLSearchParams({ ...at, ...more })}`;

export const thumbnailAddress = (at: Location, { path, file }: Entry, size: 'small' | 'large') =>
  `/v2/drive/thumbnail?${new URLSearchParams({ ...at, path, revision: file!.revision, size })}`;

export const archiveAddress = (at: Location) => `/v2/drive/archive?${new URLSearchParams(at)}`;

/** The page of a link. Browsers send no fragment, so no server gets the key with the page or as a referrer. */
export const linkAddress = (key: string, path = '/') =>
  `/drive/link#${[key, ...namesOf(path)].map(encodeURIComponent).join('/')}`;

/** The key and path in the fragment of a link. A malformed one has no key. */
export function linkIn(fragment: string) {
  try {
    const [key = '', ...names] = fragment.slice(1).split('/').map(decodeURIComponent);
    return { key, path: join(...names) };
  } catch {
    return { key: '', path: '/' };
  }
}

const KINDS = [
  ['archive', /\.(7z|bz2|gz|rar|tar|tgz|xz|zip|zst)$/i],
  ['pdf', /\.pdf$/i],
  ['picture', /\.(avif|bmp|gif|heic|jpe?g|png|tiff?|webp)$/i],
  ['sound', /\.(flac|m4a|mp3|oga|ogg|opus)$/i],
  ['table', /\.(csv|ods|tsv|xlsx?)$/i],
  ['text', /\.(docx?|hwpx?|log|md|odt|rtf|txt)$/i],
  ['video', /\.(m4v|mkv|mov|mp4|ogv|webm)$/i],
] as const;

export const kindOfFile = (name: string) => KINDS.find((it) => it[1].test(name))?.[0] ?? 'file';
export const kindOf = ({ name, file }: Entry) => (file ? kindOfFile(name) : 'folder');
export const modifiedAt = ({ file, created_at }: Entry) => file?.modified_at ?? created_at;

/** The name of a file without its extension. */
export const stemOf = (name: string) => name.replace(/(.)(\.tar)?\.[^.\s]{1,16}$/, '$1');

export const NAME_CHARS_MAX = 255;

/** `notes (2).md`, shortened if the name would be too long. */
export function numbered(name: string, number: number) {
  const stem = stemOf(name);
  const end = ` (${number})${name.slice(stem.length)}`;
  return [...stem].slice(0, NAME_CHARS_MAX - [...end].length).join('') + end;
}

export const COLUMNS = ['name', 'modified', 'size'] as const;
export type Order = { by: (typeof COLUMNS)[number]; isDescending: boolean };

/** Folders come first. Numbers in names count by their value, and `a.txt` precedes `a (2).txt`. */
export function sorted(entries: readonly Entry[], { by, isDescending }: Order, language: string) {
  const { compare } = new Intl.Collator(language, { numeric: true });
  const keys = entries.map((entry) => ({
    entry,
    group: entry.file ? 1 : 0,
    value: { name: 0, modified: Date.parse(modifiedAt(entry)), size: entry.file?.size ?? 0 }[by],
    stem: entry.file ? stemOf(entry.name) : entry.name,
  }));
  const sign = isDescending ? -1 : 1;
  keys.sort(
    (a, b) =>
      a.group - b.group ||
      sign * (a.value - b.value) ||
      (by === 'name' ? sign : 1) * (compare(a.stem, b.stem) || compare(a.entry.name, b.entry.name)),
  );
  return keys.map((it) => it.entry);
}

/** The entries of a folder after some changes below it. */
export function withChanges(entries: Entry[], folder: string, changes: readonly Schemas['DriveChange'][]) {
  const direct = changes.filter((it) => isSamePath(parentOf(it.path), folder));
  if (!direct.length) return entries;
  const paths = new Set(direct.map((it) => folded(it.path)));
  return [...entries.filter((it) => !paths.has(folded(it.path))), ...direct.flatMap((it) => it.entry ?? [])];
}

/** The beginning of a file as text, or nothing if it is binary. Text that is not Unicode is read by the language. */
export function textOf(bytes: Uint8Array, language: string) {
  const unicode = { '255,254': 'utf-16le', '254,255': 'utf-16be' }[bytes.subarray(0, 2).join()] ?? 'utf-8';
  let text: string;
  try {
    // As a stream, because the last character may be cut.
    text = new TextDecoder(unicode, { fatal: true }).decode(bytes, { stream: true });
  } catch {
    text = new TextDecoder(language === 'ko' ? 'euc-kr' : 'windows-1252').decode(bytes);
  }
  return text.includes('\0') ? null : text;
}
