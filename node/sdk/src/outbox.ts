// Optimistic sends: entries are shown at once, and sent in order until the server answers.
import { batch, signal } from '@preact/signals-core';
import { isPassing, Refusal, retryAfterMs } from './errors.js';
import { pause } from './http.js';
import type { TextStorage } from './types.js';

type Kind<Entry> = {
  storage: TextStorage | undefined;
  /** The key in the storage. */
  name: string;
  /** Tells the entries in the storage apart. */
  idOf: (entry: Entry) => string;
  /** Sends an entry, and returns the function that shows the server's copy in its place. It must be idempotent. */
  deliver: (entry: Entry) => Promise<() => void>;
  /** Names the queue of an entry. Each queue is sent in order, and waits for no other. By default there is one. */
  queueOf?: (entry: Entry) => string;
  /** Prepares a refused entry for another attempt. */
  renew?: (entry: Entry) => Entry;
};

const RETRY_MS = 1_000;
/** Fewer failures in a row are not shown: a change of leaders causes them. */
const QUIET_FAILURES = 3;

export class Outbox<Entry extends { error?: unknown }> {
  /** The oldest first. An entry with an `error` was refused, and waits for `retry` or `discard`. */
  readonly entries = signal<readonly Entry[]>([]);
  private readonly stop = new AbortController();
  /** The queues that are being sent. */
  private readonly sending = new Set<string>();
  private readonly problems = signal<ReadonlyMap<Entry, unknown>>(new Map());

  constructor(private readonly kind: Kind<Entry>) {
    this.store(this.saved().map((it) => withError(it, restoreError)));
  }

  /** Why an entry has not arrived: its refusal, or else a temporary failure that persists while it is sent again. */
  problemOf(entry: Entry): unknown {
    return entry.error ?? this.problems.value.get(entry) ?? null;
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

  private saved(): Entry[] {
    return JSON.parse(this.kind.storage?.getItem(this.kind.name) ?? '[]');
  }

  /** Entries that other tabs have added to the storage stay there. If two tabs send one, the server takes it once. */
  private store(entries: readonly Entry[]) {
    if (this.stop.signal.aborted) return;
    const { storage, name, idOf } = this.kind;
    const own = new Set([...this.entries.peek(), ...entries].map(idOf));
    const all = [...this.saved().filter((it) => !own.has(idOf(it))), ...entries.map((it) => withError(it, saveError))];
    if (all.length) storage?.setItem(name, JSON.stringify(all));
    else storage?.removeItem(name);
    this.entries.value = entries;
    for (const it of entries) if (!it.error) void this.sendAll(this.queueOf(it));
  }

  private queueOf(entry: Entry) {
    return this.kind.queueOf?.(entry) ?? '';
  }

  private async sendAll(queue: string) {
    if (this.sending.has(queue)) return;
    this.sending.add(queue);
    let failureCount = 0;
    while (!this.stop.signal.aborted) {
      const entry = this.entries.peek().find((it) => !it.error && this.queueOf(it) === queue);
      if (!entry) break;
      try {
        const show = await this.kind.deliver(entry);
        batch(() => {
          show();
          this.discard(entry);
        });
        failureCount = 0;
      } catch (error) {
        // The client was closed.
        if (error instanceof DOMException && error.name === 'AbortError') this.close();
        else if (!isPassing(error)) this.replace(entry, { ...entry, error });
        else {
          if (++failureCount >= QUIET_FAILURES) this.noteProblem(entry, error);
          await pause(Math.max(RETRY_MS, retryAfterMs(error)), this.stop.signal);
        }
      }
    }
    this.sending.delete(queue);
  }

  private noteProblem(entry: Entry, error: unknown) {
    const waiting = [...this.problems.peek()].filter(([it]) => this.entries.peek().includes(it));
    this.problems.value = new Map(waiting).set(entry, error);
  }
}

/** An error as JSON. Only that of a `Refusal` has a `code`. */
type SavedError = Pick<Refusal, 'message'> & Partial<Pick<Refusal, 'status' | 'code' | 'effect' | 'requestId'>>;

const withError = <Entry extends { error?: unknown }>(entry: Entry, convert: (error: never) => unknown) =>
  entry.error ? { ...entry, error: convert(entry.error as never) } : entry;

const saveError = (error: Error): SavedError => ({ ...error, message: error.message });

function restoreError({ status = 0, code, message, effect = 'unknown', requestId = null }: SavedError) {
  return code ? Object.assign(new Refusal(status, code, message, effect), { requestId }) : new Error(message);
}
