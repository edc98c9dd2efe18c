// What a role may do with entries. The menus, the bar of the selection and the keyboard all go by it.
import { Refusal } from 'roost-sdk';
import type { MenuItem } from '../parts/Menu';
import { archiveAddress, contentAddress, type Entry, type Location, mayEdit, type Role } from './rules';
import { texts } from './texts';

const ICONS = { download: 'download', share: 'link', rename: 'edit', move: 'move', delete: 'delete' } as const;

export type Action = keyof typeof ICONS;

export function isAllowed(action: Action, role: Role, areMany: boolean) {
  if (action === 'download') return true;
  if (action === 'share') return role === 'owner' && !areMany;
  return mayEdit(role) && !(action === 'rename' && areMany);
}

export const itemsFor = (role: Role, areMany: boolean, choose: (action: Action) => void): MenuItem[] =>
  (Object.keys(ICONS) as Action[])
    .filter((it) => isAllowed(it, role, areMany))
    .map((it) => ({ icon: ICONS[it], text: texts.value[it], isDanger: it === 'delete', onChoose: () => choose(it) }));

/** Largest form that the server reads. */
const FORM_BYTES_MAX = 65_536;

/** Downloads some of the `total` entries of a folder: one file as it is, anything else as a ZIP. */
export function download(at: Location, entries: readonly Entry[], total: number) {
  const save = (href: string) => Object.assign(document.createElement('a'), { href, download: '' }).click();
  const { path, file } = entries[0]!;
  if (entries.length === 1) return save((file ? contentAddress : archiveAddress)({ ...at, path }));
  if (entries.length === total) return save(archiveAddress(at));

  // The names may not fit into an address. A refusal opens in another tab, so that uploads go on.
  const fields = new URLSearchParams({ ...at, names: entries.map((it) => it.name).join('/') });
  if (String(fields).length > FORM_BYTES_MAX) throw new Refusal(413, '', texts.value.tooManyNames, 'none');
  const form = document.createElement('form');
  Object.assign(form, { method: 'post', action: '/v2/drive/archive', target: '_blank' });
  for (const [name, value] of fields) form.append(Object.assign(document.createElement('input'), { name, value }));
  document.body.appendChild(form).submit();
  form.remove();
}
