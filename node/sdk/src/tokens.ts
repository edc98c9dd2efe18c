// The token that the requests and the socket of a client share.
import type { Settings } from './settings.js';

/** A `getToken` that takes longer is called again, so that one hanging call does not block the client for good. */
const RENEWAL_MS_MAX = 10_000;

export class Tokens {
  current: string | null;
  /** Counts the changes of the session, so that a late refusal of an earlier one can be recognised. */
  generation = 0;
  private renewal: Promise<string | null> | null = null;
  private readonly settings: Settings;

  constructor(settings: Settings) {
    this.settings = settings;
    this.current = settings.token ?? null;
  }

  /** Returns a token other than `stale`, if there can be one. Concurrent callers share one call of `getToken`. */
  async after(stale: string | null) {
    const { getToken } = this.settings;
    if (!getToken || (this.current && this.current !== stale)) return this.current;
    this.renewal ??= this.renew(getToken).finally(() => {
      this.renewal = null;
    });
    return this.renewal;
  }

  private async renew(getToken: () => Promise<string | null>) {
    let timer: ReturnType<typeof setTimeout> | undefined;
    this.current = await new Promise<string | null>((resolve, reject) => {
      timer = setTimeout(() => reject(new Error('getToken did not answer')), RENEWAL_MS_MAX);
      Promise.resolve(getToken()).then(resolve, reject);
    }).finally(() => clearTimeout(timer));
    return this.current;
  }
}
