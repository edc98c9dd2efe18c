// Rules of the drive that need no browser.
import type { components } from '../api/schema';

export type Schemas = components['schemas'];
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
  `/v1/drive/content?${new URLSearchParams({ ...at, ...more })}`;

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

export function kindOf({ name, file }: Entry) {
  if (!file) return 'folder';
  if (/\.(avif|bmp|gif|jpe?g|png|webp)$/i.test(name)) return 'picture';
  return /\.(m4v|mkv|mov|mp4|ogv|webm)$/i.test(name) ? 'video' : 'file';
}
