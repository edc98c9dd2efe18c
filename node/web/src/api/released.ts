// Deprecated routes, for the time between an upgrade and `roost finalize`, in which their successors do not work yet.
import { Refusal, type Schemas } from 'roost-sdk';
import { roost } from './client';

/** Reads a post by its author: posts of earlier releases are not found by their id alone at first. */
export const readPost = async (path: { user: string; post: string }): Promise<Schemas['PostView']> =>
  (await roost.fetch('get', '/v2/users/{user}/posts/{post}', { path })).json();

/** Handles the failure of a PATCH: sends the PUT that it replaces, if the cluster is not finalized. */
export const orPut = (route: string, options: { path?: Record<string, unknown>; body: object }) => (error: unknown) => {
  if (!(error instanceof Refusal && error.code === 'cluster_not_finalized')) throw error;
  return roost.fetch('put', route, options);
};
