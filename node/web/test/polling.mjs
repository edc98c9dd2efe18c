// Waiting for a condition, for tests in JavaScript.
import { setTimeout as sleep } from 'node:timers/promises';

/** Limit of one wait. Only a failing test reaches it, also on a busy machine. */
export const WAIT_MS = 120_000;
const POLL_MS = 100;

/** Waits until a function returns a truthy value, and returns that. */
export async function until(check, waitMs = WAIT_MS) {
  for (let waited = 0; waited < waitMs; waited += POLL_MS) {
    const value = await check();
    if (value) return value;
    await sleep(POLL_MS);
  }
  throw new Error(`Not within ${waitMs} ms: ${check}`);
}
