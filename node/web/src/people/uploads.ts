// The files that the user has uploaded, as far as they were seen.
import { LiveList } from 'roost-sdk';
import { call } from '../api/client';
import type { FileView } from '../pictures/upload';
import { me } from '../state';

const PAGE = 50;

const newList = () =>
  new LiveList<FileView>({
    read: async (cursor) => {
      const query = { limit: PAGE, ...(cursor !== null && { cursor: String(cursor) }) };
      return call('get', '/v2/me/files', { query });
    },
    keyOf: (it) => it.file,
  });
let [whose, list] = ['', newList()];

/** The list of the user who is logged in, latest first. */
export function ownFiles() {
  const user = me.value!.user;
  if (whose !== user) [whose, list] = [user, newList()];
  return list;
}
