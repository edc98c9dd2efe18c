// Which link of a text has a preview.
import type { Mark } from '../posts/markup';

/** The first link to another host than `ownHost`, without its fragment and credentials, which may be secrets. */
export function previewedLink(marks: readonly Mark[], ownHost: string) {
  for (const { kind, value } of marks) {
    const url = kind === 'link' && parsed(value);
    if (url && url.host !== ownHost)
      return { href: value, host: url.host, url: url.origin + url.pathname + url.search };
  }
  return null;
}

function parsed(address: string) {
  try {
    return new URL(address);
  } catch {
    return null;
  }
}
