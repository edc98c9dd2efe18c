// Optimistic sends: entries are shown at once, and sent in order until the server answers.
import { batch, signal } from '@preact/signals-core';
import { isPassing, retryAfterMs } from './errors.js';
import { pause } from './http.js';
import type { TextStorage } from './types.js';

type Kind<Entry> = {
  storage: TextStorage | undefined;
  /** The key in the storage. */
  name: string;
  /** Sends an entry, and returns the function that shows the server's copy in its place. It must be idempotent. */
  deliver: (entry: Entry) => Promise<() => void>;
  /** Prepares a refused entry for another attempt. */
  renew?: (entry: Entry) => Entry;
};

const RETRY_MS = 1_000;

export class Outbox<Entry extends { error?: unknown }> {
  /** The oldest first. An entry with an `error` was refused, and waits for `retry` or `discard`. */
  readonly entries = signal<readonly Entry[]>([]);
  private readonly stop = new AbortController();
  private isSending = false;

  constructor(private readonly kind: Kind<Entry>) {
    this.store(JSON.parse(kind.storage?.getItem(kind.name) ?? '[]'));
  }

  add(entry: Entry) {
    this.stop.signal.throwIfAborted();
    // It keeps a copy, because the caller may change its draft before that is sent.
    this.store([...this.entries.peek(), JSON.parse(JSON.stringify(entry))]);
  }

  retry(entry: Entry) {
    if (entry.error) this.replace(entry, { ...(this.kind.renew?.(entry) ?? entry), error: null });
  }

  /** Gives an entry up. One that is being sent may still arrive. */
  discard(entry: Entry) {
    this.store(this.entries.peek().filter((it) => it !== entry));
  }

  /** Stops sending. What is unsent stays in the storage. */
  close() {
    this.stop.abort();
  }

  private replace(old: Entry, entry: Entry) {
    this.store(this.entries.peek().map((it) => (it === old ? entry : it)));
  }

  private store(entries: readonly Entry[]) {
    if (this.stop.signal.aborted) return;
    const [{ storage, name }, unsent] = [this.kind, entries.filter((it) => !it.error)];
    if (unsent.length) storage?.setItem(name, JSON.stringify(unsent));
    else storage?.removeItem(name);
    this.entries.value = entries;
    void this.sendAll();
  }

  private async sendAll() {
    if (this.isSending) return;
    this.isSending = true;
    while (!this.stop.signal.aborted) {
      const entry = this.entries.peek().find((it) => !it.error);
      if (!entry) break;
      try {
        const show = await this.kind.deliver(entry);
        batch(() => {
          show();
          this.discard(entry);
        });
      } catch (error) {
        // The client was closed.
        if (error instanceof DOMException && error.name === 'AbortError') this.close();
        else if (isPassing(error)) await pause(Math.max(RETRY_MS, retryAfterMs(error)), this.stop.signal);
        else this.replace(entry, { ...entry, error });
      }
    }
    this.isSending = false;
  }
}
