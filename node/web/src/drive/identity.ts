// Keeps long work in the folder that the user chose. Another folder, with other links, may take its name meanwhile.
import { Refusal } from 'roost-sdk';
import { call } from '../api/client';
import type { Location } from './rules';

/** The id of what is at a path. Fails if that is not `expected`. */
export async function idAt(query: Location, expected?: string) {
  const { entry } = await call('get', '/v2/drive/entry', { query });
  if (expected && entry !== expected) throw new Refusal(412, 'drive_changed', '', 'none');
  return entry;
}

/** Notes which folder is at a path now. The result yields its id, and fails once the path has another. */
export function pin(at: Location) {
  let id: string | undefined;
  const check = async () => {
    id = await idAt(at, id);
    return id;
  };
  // If the first read fails, the next one repeats it and reports the error.
  const settled = Promise.allSettled([check()]);
  return () => settled.then(check);
}
