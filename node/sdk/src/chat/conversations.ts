// The user's conversations with their unread counts, kept up to date through reconnects.
import { computed, effect, signal, untracked } from '@preact/signals-core';
import { isPassing, Refusal } from '../errors.js';
import { pause } from '../http.js';
import { followOnly } from '../live.js';
import { Outbox } from '../outbox.js';
import type { Roost } from '../roost.js';
import type { ChatEvent, Conversation, TextStorage } from '../types.js';
import { History } from './history.js';
import { deliver, type PendingMessage } from './outbox.js';
import { advance, badgeOf, hasRole, isOutdatedBy, mergeConversation } from './rules.js';

const PAGE_CONVERSATIONS = 100;
/** Pages that are read at first, and with each `readEarlier`. */
const READ_PAGES = 10;
/** Large conversations that are followed, the most active ones and the open one: a socket has 128 subscriptions. */
const FOLLOWED_MAX = 40;
const AGAIN_AFTER_MS = 2_000;
/** Statuses for an id that is malformed, or of no conversation that the user may see. */
const UNKNOWN = [400, 404, 422];

type Listener = { id: string; onEvent: (event: ChatEvent) => void; onGap: () => void };

/** The conversations of one account. */
export class Conversations {
  readonly user: string;
  readonly handle: string;
  /** By id. `null`: the user cannot see it. */
  readonly known = signal<ReadonlyMap<string, Conversation | null>>(new Map());
  /** Those that the user is in or is invited to, the most recently active first. */
  readonly listed = computed(() =>
    [...this.known.value.values()]
      .filter((it): it is Conversation => it !== null && hasRole(it, 'invited'))
      .sort((one, other) => Date.parse(other.active_at) - Date.parse(one.active_at)),
  );
  /** Unread messages and invitations, for a badge. */
  readonly unread = computed(() => this.listed.value.reduce((sum, it) => sum + badgeOf(it, this.user), 0));
  /** The messages of all conversations that the server has not confirmed yet. */
  readonly outbox: Outbox<PendingMessage>;
  readonly isLoaded = signal(false);
  /** Whether the user has less recently active conversations than those that were read. */
  readonly hasEarlier = signal(false);
  readonly problem = signal<unknown>(null);
  private readonly listeners = signal<readonly Listener[]>([]);
  private readonly followed = new Map<string, () => void>();
  private readonly stops: (() => void)[];
  private readonly outdated = new Set<string>();
  private pagesWanted = READ_PAGES;
  private isListOutdated = false;
  private isReading = false;
  private isClosed = false;

  constructor(
    private readonly roost: Roost,
    { user, handle }: { user: string; handle: string },
    storage: TextStorage | undefined,
  ) {
    this.user = user;
    this.handle = handle;
    this.outbox = new Outbox({
      storage,
      name: `roost messages ${user}`,
      idOf: (it) => it.message.client_id,
      queueOf: (it) => it.conversation,
      deliver: (it) => deliver(roost, it).then((event) => () => this.receive(event)),
    });
    const onGap = () => {
      this.refreshAll();
      for (const it of this.listeners.value) it.onGap();
    };
    this.stops = [roost.live.follow(`chat:${user}`, { onNews: this.receive, onGap }), effect(() => this.followLarge())];
  }

  /** The messages of a conversation, or of one `thread`, back to the `sought` one. `open` begins to read them. */
  history(id: string, { thread = null, sought = null }: { thread?: number | null; sought?: number | null } = {}) {
    return new History(this.roost, this, id, thread, sought);
  }

  close() {
    this.outbox.close();
    this.isClosed = true;
    for (const stop of [...this.stops, ...this.followed.values()]) stop();
  }

  /** Passes on the events of a conversation, from whichever channel, until the returned function is called. */
  listen(listener: Listener) {
    this.listeners.value = [...this.listeners.value, listener];
    return () => {
      this.listeners.value = this.listeners.value.filter((it) => it !== listener);
    };
  }

  /** Takes in an event, or an answer in the form of one. */
  readonly receive = (event: ChatEvent) => {
    const id = event.conversation;
    const known = this.known.value.get(id);
    if (known) this.known.value = new Map(this.known.value).set(id, advance(known, event.message, event.counts));
    if (!known || isOutdatedBy(known, event)) this.refresh(id);
    for (const it of this.listeners.value) if (it.id === id) it.onEvent(event);
  };

  /** Waits for a change of settings or members, and has them read again: large conversations do not tell of roles. */
  async change(id: string, request: Promise<unknown>) {
    await request;
    this.receive({ conversation: id, change: 'settings' });
  }

  refresh(id: string) {
    this.outdated.add(id);
    void this.readOutdated();
  }

  readonly refreshAll = () => {
    this.isListOutdated = true;
    void this.readOutdated();
  };

  readonly readEarlier = () => {
    if (!this.hasEarlier.value || this.isReading) return;
    this.pagesWanted += READ_PAGES;
    this.refreshAll();
  };

  /** Reads one round after the other: roles and settings have no version, so no answer may overtake another. */
  private async readOutdated() {
    if (this.isReading) return;
    this.isReading = true;
    while (!this.isClosed && (this.isListOutdated || this.outdated.size)) {
      const [ids, hasList] = [[...this.outdated], this.isListOutdated];
      this.outdated.clear();
      this.isListOutdated = false;
      try {
        await this.read(ids, hasList ? await this.readList() : null);
        this.problem.value = null;
      } catch (error) {
        for (const id of ids) this.outdated.add(id);
        this.isListOutdated ||= hasList;
        this.problem.value = error;
        if (!isPassing(error)) break;
        await pause(AGAIN_AFTER_MS);
      }
    }
    this.isReading = false;
  }

  /** A long list is read in two parts, so that requests of strangers cannot crowd out the other conversations. */
  private async readList() {
    const first = await readPages(this.roost, {}, 1);
    const parts = first.hasMore
      ? await Promise.all([false, true].map((is_request) => readPages(this.roost, { is_request }, this.pagesWanted)))
      : [first];
    this.hasEarlier.value = parts.some((it) => it.hasMore);
    return parts.flatMap((it) => it.items);
  }

  private async read(ids: readonly string[], list: readonly Conversation[] | null) {
    const told = new Map<string, Conversation | null>(list?.map((it) => [it.conversation, it]));
    // One that the list lacks was left, was joined a moment ago, or is behind the pages that were read.
    const wanted = new Set([...ids, ...(list ? this.listed.value.map((it) => it.conversation) : [])]);
    await Promise.all(
      [...wanted].filter((id) => !told.has(id)).map(async (id) => told.set(id, await readOne(this.roost, id))),
    );

    const known = new Map(this.known.value);
    for (const [id, it] of told) known.set(id, it && mergeConversation(known.get(id), it));
    this.known.value = known;
    if (list) this.isLoaded.value = true;
  }

  private followLarge() {
    const large = this.listed.value.filter((it) => it.is_large && hasRole(it, 'member')).map((it) => it.conversation);
    const wanted = large.filter((id, at) => at < FOLLOWED_MAX || this.listeners.value.some((it) => it.id === id));
    const begin = (id: string) =>
      this.roost.live.follow(`conversation:${id}`, {
        onNews: this.receive,
        onGap: () => {
          this.refresh(id);
          for (const it of this.listeners.value) if (it.id === id) it.onGap();
        },
      });
    untracked(() => followOnly(this.followed, wanted, begin));
  }
}

async function readPages(roost: Roost, filter: { is_request?: boolean }, pagesMax: number) {
  const items: Conversation[] = [];
  let pages = 0;
  for await (const page of roost.pages('/v2/me/conversations', { query: { ...filter, limit: PAGE_CONVERSATIONS } })) {
    items.push(...page.items);
    if (page.next && ++pages === pagesMax) return { items, hasMore: true };
  }
  return { items, hasMore: false };
}

const readOne = ({ call }: Roost, conversation: string) =>
  call('get', '/v2/conversations/{conversation}', { path: { conversation } }).catch((error) => {
    if (error instanceof Refusal && UNKNOWN.includes(error.status)) return null;
    throw error;
  });
