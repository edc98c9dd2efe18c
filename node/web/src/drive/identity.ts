// Keeps long work in the folder that the user chose. Another folder, with other links, may take its name meanwhile.
import { Refusal } from 'roost-sdk';
import { call } from '../api/client';
import type { Location } from './rules';

/** How nodes refuse the field `folder` while the cluster is not finalized for release 4. */
const UNSUPPORTED = ['cluster_not_finalized', 'invalid_input', 'unknown_field'];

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

/** Sends a change that the server refuses unless it arrives in `folder`. */
export const sendInto = <Reply>(folder: string, send: (guard: { folder?: string }) => Promise<Reply>) =>
  send({ folder }).catch((error) => {
    if (error instanceof Refusal && UNSUPPORTED.includes(error.code)) return send({});
    throw error;
  });
