// The user's conversations with their unread counts, kept up to date on every page.
import { computed, effect, signal, untracked } from '@preact/signals';
import { go } from '../address';
import { call, isPassing, pause, Refusal } from '../api/client';
import { follow, followOnly } from '../api/live';
import { me } from '../state';
import { advance, badgeOf, hasRole, isOutdatedBy, mergeConversation } from './rules';
import type { ChatEvent, Conversation } from './types';

const PAGE_CONVERSATIONS = 100;
/** Large conversations that are followed, the most active ones and the open one: a socket has 128 subscriptions. */
const FOLLOWED_MAX = 40;
const AGAIN_AFTER_MS = 2_000;
/** Statuses for an id that is malformed, or of no conversation that the user may see. */
const UNKNOWN = [400, 404, 422];

type Listener = { id: string; onEvent: (event: ChatEvent) => void; onGap: () => void };

/** The conversations of one account. */
class Conversations {
  /** By id. `null`: the user cannot see it. */
  readonly known = signal<ReadonlyMap<string, Conversation | null>>(new Map());
  /** Those that the user is in or is invited to, the most recently active first. */
  readonly listed = computed(() =>
    [...this.known.value.values()]
      .filter((it): it is Conversation => it !== null && hasRole(it, 'invited'))
      .sort((one, other) => Date.parse(other.active_at) - Date.parse(one.active_at)),
  );
  readonly isLoaded = signal(false);
  readonly problem = signal<unknown>(null);
  private readonly listeners = signal<readonly Listener[]>([]);
  private readonly followed = new Map<string, () => void>();
  private readonly stops: (() => void)[];
  private readonly outdated = new Set<string>();
  private isListOutdated = false;
  private isReading = false;
  private isClosed = false;

  constructor(readonly user: string) {
    const onGap = () => {
      this.refreshAll();
      for (const it of this.listeners.value) it.onGap();
    };
    this.stops = [follow(`chat:${user}`, { onNews: this.receive, onGap }), effect(() => this.followLarge())];
  }

  close() {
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

  /** Reads one round after the other: roles and settings have no version, so no answer may overtake another. */
  private async readOutdated() {
    if (this.isReading) return;
    this.isReading = true;
    while (!this.isClosed && (this.isListOutdated || this.outdated.size)) {
      const [ids, hasList] = [[...this.outdated], this.isListOutdated];
      this.outdated.clear();
      this.isListOutdated = false;
      try {
        await this.read(ids, hasList ? await readList() : null);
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

  private async read(ids: readonly string[], list: readonly Conversation[] | null) {
    const told = new Map<string, Conversation | null>(list?.map((it) => [it.conversation, it]));
    // One that the list lacks was left, or joined a moment ago.
    const wanted = new Set([...ids, ...(list ? this.listed.value.map((it) => it.conversation) : [])]);
    await Promise.all([...wanted].filter((id) => !told.has(id)).map(async (id) => told.set(id, await readOne(id))));

    const known = new Map(this.known.value);
    for (const [id, it] of told) known.set(id, it && mergeConversation(known.get(id), it));
    this.known.value = known;
    if (list) this.isLoaded.value = true;
  }

  private followLarge() {
    const large = this.listed.value.filter((it) => it.is_large && hasRole(it, 'member')).map((it) => it.conversation);
    const wanted = large.filter((id, at) => at < FOLLOWED_MAX || this.listeners.value.some((it) => it.id === id));
    const begin = (id: string) =>
      follow(`conversation:${id}`, {
        onNews: this.receive,
        onGap: () => {
          this.refresh(id);
          for (const it of this.listeners.value) if (it.id === id) it.onGap();
        },
      });
    untracked(() => followOnly(this.followed, wanted, begin));
  }
}

async function readList() {
  const all: Conversation[] = [];
  let cursor: string | null | undefined;
  do {
    const page = await call('get', '/v1/me/conversations', {
      query: { limit: PAGE_CONVERSATIONS, ...(cursor && { cursor }) },
    });
    all.push(...page.conversations);
    cursor = page.next;
  } while (cursor);
  return all;
}

const readOne = (conversation: string) =>
  call('get', '/v1/conversations/{conversation}', { path: { conversation } }).catch((error) => {
    if (error instanceof Refusal && UNKNOWN.includes(error.status)) return null;
    throw error;
  });

const current = signal<Conversations | null>(null);

/** Begins with the account that is logged in now. */
export function watchConversations() {
  if (current.value?.user === me.value?.user) return;
  current.value?.close();
  current.value = me.value ? new Conversations(me.value.user) : null;
}

/** The conversations of the account, for pages that need one. */
export const conversations = () => current.value!;

export const unreadInChat = computed(() => {
  const all = current.value;
  return all?.listed.value.reduce((sum, it) => sum + badgeOf(it, all.user), 0) ?? 0;
});

/** Goes to the direct conversation with a user. */
export async function openDirect(user: string) {
  const { conversation } = await call('put', '/v1/me/conversations/{user}', { path: { user } });
  go(`/chat/${conversation}`);
}

/** Leaves a conversation or declines an invitation, and goes to the list. */
export async function leave(conversation: string) {
  const all = conversations();
  await call('delete', '/v1/conversations/{conversation}/members/{user}', { path: { conversation, user: all.user } });
  all.refresh(conversation);
  go('/chat');
}
