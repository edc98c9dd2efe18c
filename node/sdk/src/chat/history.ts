// The messages of an open conversation or thread: the latest ones, and earlier ones as far as they were wanted.
import { batch, computed, signal } from '@preact/signals-core';
import { isPassing } from '../errors.js';
import type { Roost } from '../roost.js';
import type { ChatEvent, Message } from '../types.js';
import type { Conversations } from './conversations.js';
import { type NewMessage, provisional } from './outbox.js';
import { admits, mergeMessage, withOwnReaction } from './rules.js';

const PAGE_MESSAGES = 50;
/** Most pages that are read after a gap, and that stay while one reads along at the end. */
const KEPT_PAGES = 4;
/** Most pages that are read to reach a search result or the first unread message: the list has no gaps, and all of it is in the page. */
const SOUGHT_PAGES_MAX = 20;
const AGAIN_AFTER_MS = 2_000;

export class History {
  /** By `seq`. It also has earlier ones that are quoted, or that have changed while their page may be under way. */
  readonly known = signal<ReadonlyMap<number, Message>>(new Map());
  /** From this message on none is missing. 0: there are no earlier ones; `null`: nothing was read yet. */
  readonly from = signal<number | null>(null);
  /** The oldest first. */
  readonly messages = computed(() => {
    const [from, { thread }] = [this.from.value, this];
    if (from === null) return [];
    return [...this.known.value.values()]
      .filter((it) => it.seq >= from && (thread === null || it.thread === thread || it.seq === thread))
      .sort((one, other) => one.seq - other.seq);
  });
  /** Own messages that the server has not confirmed yet. They belong below `messages`. */
  readonly pending = computed(() => {
    const own = this.messages.value.filter((it) => it.author?.user === this.chat.user);
    return this.chat.outbox.entries.value.filter(
      ({ conversation, message }) =>
        conversation === this.id &&
        (!this.thread || message.thread === this.thread) &&
        !own.some((it) => it.client_id === message.client_id),
    );
  });
  /** Why the last read failed. Temporary failures are retried. */
  readonly problem = signal<unknown>(null);
  private queue = Promise.resolve();
  private waiting = 0;
  private isOpen = false;
  private isRecheckQueued = false;

  constructor(
    private readonly roost: Roost,
    private readonly chat: Conversations,
    readonly id: string,
    readonly thread: number | null,
    /** The message at which it opens, if that is within reach. */
    readonly sought: number | null,
  ) {}

  /** Reads and follows it until the returned function is called. */
  open() {
    const { user } = this.chat;
    const onEvent = ({ message, change }: ChatEvent) => {
      // No messages came while the user was not a member.
      if (admits(change, user)) this.refresh();
      if (change === 'settings') this.recheck();
      if (!message) return;
      const merged = mergeMessage(this.known.value.get(message.seq), message);
      this.known.value = new Map(this.known.value).set(message.seq, withOwnReaction(merged, change, user));
    };
    const stop = this.chat.listen({ id: this.id, onEvent, onGap: this.refresh });
    this.isOpen = true;
    this.isRecheckQueued = false;
    this.refresh();
    return () => {
      this.isOpen = false;
      stop();
    };
  }

  /** Puts a message into `pending`. It arrives once and in order, however often it has to be sent. */
  send(written: NewMessage) {
    const { user, handle, outbox } = this.chat;
    const message = provisional({ ...written, author: { user, handle }, thread: this.thread });
    outbox.add({ conversation: this.id, message });
  }

  /** Reads the latest messages: at first back to the first unread or the sought one, later all that are shown. */
  readonly refresh = () =>
    this.enqueue(async () => {
      const read = this.chat.known.value.get(this.id)?.counts?.read;
      const wantedFrom = this.from.value ?? (read ?? 0) + 1;
      let from = await this.readPage(null);
      const isUnreadInReach = read !== undefined && from - read <= SOUGHT_PAGES_MAX * PAGE_MESSAGES;
      const pagesMax = this.from.value === null && isUnreadInReach ? SOUGHT_PAGES_MAX + 1 : KEPT_PAGES;
      for (let pages = 1; from > wantedFrom && pages < pagesMax; pages++) from = await this.readPage(from);
      const { sought } = this;
      if (sought && from - sought > SOUGHT_PAGES_MAX * PAGE_MESSAGES) await this.readOne(sought);
      else while (sought && from > sought) from = await this.readPage(from);
      if (this.thread) await this.readOne(this.thread);
      this.from.value = from;
    });

  readonly readEarlier = () => {
    if (!this.from.value || this.waiting || this.problem.value) return;
    this.enqueue(async () => {
      if (this.from.value) this.from.value = await this.readPage(this.from.value);
    });
  };

  /** Reads a quoted message, unless it is known. */
  readQuoted(seq: number) {
    this.enqueue(async () => {
      if (!this.known.value.has(seq)) await this.readOne(seq);
    });
  }

  /** Forgets the earliest messages, so that a busy conversation does not fill the page. */
  trim() {
    const [messages, kept] = [this.messages.value, KEPT_PAGES * PAGE_MESSAGES];
    if (this.waiting || messages.length < kept + PAGE_MESSAGES) return;
    const from = messages.at(-kept)!.seq;
    batch(() => {
      this.from.value = from;
      this.known.value = new Map([...this.known.value].filter(([seq]) => seq >= from || seq === this.thread));
    });
  }

  /** Reads the known messages again. A suspension or its end changes them, and comes only as a `settings` event. */
  private recheck() {
    if (this.isRecheckQueued) return;
    this.isRecheckQueued = true;
    this.enqueue(async () => {
      this.isRecheckQueued = false;
      let from = await this.readPage(null);
      while (from > (this.from.value ?? from)) from = await this.readPage(from);
      const shown = new Set(this.messages.value.map((it) => it.seq));
      const quoted = [this.sought, ...this.messages.value.map((it) => it.reply_to)].filter(
        (it) => it && !shown.has(it),
      );
      for (const seq of new Set([this.thread, ...quoted])) if (seq) await this.readOne(seq);
    });
  }

  private enqueue(work: () => Promise<void>) {
    this.waiting += 1;
    this.queue = this.queue.then(async () => {
      try {
        if (this.isOpen) await work();
        this.problem.value = null;
      } catch (error) {
        this.problem.value = error;
        if (isPassing(error)) setTimeout(() => this.enqueue(work), AGAIN_AFTER_MS);
      }
      this.waiting -= 1;
    });
  }

  private readPage(cursor: number | null) {
    return this.read({ limit: PAGE_MESSAGES, ...(cursor && { cursor }), ...(this.thread && { thread: this.thread }) });
  }

  private readOne(seq: number) {
    return this.read({ limit: 1, cursor: seq + 1 });
  }

  /** Yields where earlier messages go on. */
  private async read(query: { limit: number; cursor?: number; thread?: number }) {
    const page = await this.roost.call('get', '/v2/conversations/{conversation}/messages', {
      path: { conversation: this.id },
      query,
    });
    const known = new Map(this.known.value);
    for (const it of page.items) known.set(it.seq, mergeMessage(known.get(it.seq), it));
    this.known.value = known;
    return page.next ?? 0;
  }
}
