// The home feed of a user, kept up to date through reconnects.
import { computed, effect, signal, untracked } from '@preact/signals-core';
import { Refusal } from './errors.js';
import { newKey } from './http.js';
import { LiveList } from './list.js';
import { followOnly } from './live.js';
import { Outbox } from './outbox.js';
import type { Roost } from './roost.js';
import type { Channels, Routes } from './schema.js';
import type { Post, TextStorage } from './types.js';

export type NewPost = Routes['POST /v2/posts']['body'];
export type PendingPost = { post: NewPost; key: string; created_at: string; error?: unknown };

const PAGE_POSTS = 30;
/** Most pages that are read again after a gap. */
const REFRESHED_PAGES_MAX = 10;
/** The feed learns of a follow a moment later, and its channel does not bring earlier posts. */
const AFTER_FOLLOW_MS = [0, 1_000, 5_000];
/** Most authors whose own channels are followed: a socket has 128 subscriptions. */
const AUTHORS_MAX = 40;
/** A post that the feed's channel has not brought after one to five times this is read. Its readers must not come at once. */
const PULL_AFTER_MS = 1_000;
/** The server keeps an Idempotency-Key for 24 hours. A later attempt could publish a post twice. */
const KEY_TTL_MS = 23 * 3_600_000;

/** Ids sort by time. */
const keyOf = (it: Post) => it.share?.post ?? it.post;
const newAttempt = () => ({ key: newKey(), created_at: new Date().toISOString() });

export class Feed {
  private readonly list: LiveList<Post> = new LiveList({ keyOf, read: (it) => this.read(it as string | null) });
  /** Own posts that the channel has brought before the reply. They are still shown by the outbox. */
  private readonly echoes = signal<readonly string[]>([]);
  private readonly stops: (() => void)[];
  private readonly authors = new Map<string, () => void>();
  /** Posts that the channels of their authors have announced. */
  private readonly announced: string[] = [];
  private pullTimer: ReturnType<typeof setTimeout> | undefined;
  private timers: ReturnType<typeof setTimeout>[] = [];
  private sending: NewPost | null = null;

  /** The newest first. A post that several users share is there once. */
  readonly posts = computed(() => {
    const seen = new Set(this.outbox.entries.value.some((it) => !it.error) ? this.echoes.value : []);
    const sorted = [...this.list.items.value].sort((one, other) => (keyOf(one) < keyOf(other) ? 1 : -1));
    return sorted.filter(({ post }) => !seen.has(post) && seen.add(post));
  });
  /** The posts that the server has not confirmed yet. */
  readonly outbox: Outbox<PendingPost>;
  readonly isLoading = this.list.isLoading;
  /** Why the last read failed. Temporary failures are retried. */
  readonly problem = this.list.problem;
  readonly hasEarlier = computed(() => this.isLoading.value || !this.list.isWhole);
  readonly readEarlier = this.list.more;

  constructor(
    private readonly roost: Roost,
    private readonly user: string,
    storage: TextStorage | undefined,
  ) {
    this.outbox = new Outbox({
      storage,
      name: `roost posts ${user}`,
      idOf: (it) => it.key,
      deliver: (it) => this.deliver(it),
      // The old key would get the old refusal, except for one that came before the key was looked up.
      renew: (it) => (it.error instanceof Refusal && it.error.isOfSession ? it : { ...it, ...newAttempt() }),
    });
    const onFollow = () => {
      this.timers.forEach(clearTimeout);
      this.timers = AFTER_FOLLOW_MS.map((it) => setTimeout(this.refresh, it));
    };
    this.stops = [
      roost.live.follow(`feed:${user}`, { onNews: (it) => this.receive(it), onGap: this.refresh }),
      roost.live.follow(`follows:${user}`, { onNews: onFollow }),
      effect(() => this.followAuthors()),
    ];
    void this.readEarlier();
  }

  /** Puts a post into the outbox. It is published once, however often it has to be sent. */
  publish(post: NewPost) {
    this.outbox.add({ post, ...newAttempt() });
  }

  /** Reads the loaded posts again, with their edits. */
  readonly refresh = () => this.list.refresh(true);

  close() {
    for (const stop of [...this.stops, ...this.authors.values()]) stop();
    [...this.timers, this.pullTimer].forEach(clearTimeout);
    this.outbox.close();
  }

  private receive(news: Channels['feed']) {
    if ('post' in news) {
      const { author, body, post } = news.post;
      const isEcho = author === this.user && body === this.sending?.body && !this.has(post);
      if (isEcho) this.echoes.value = [...this.echoes.value, post];
      this.list.add(news.post, true);
    } else if ('withdrawn' in news) {
      this.withdraw(news.withdrawn.post);
    } else if ('edited' in news) {
      this.edit(news.edited);
    }
  }

  private edit(edited: Pick<Post, 'post' | 'body' | 'mentions' | 'visibility' | 'custom' | 'edited_at' | 'warning'>) {
    const { post, body, mentions, visibility, custom = null, edited_at = null, warning = null } = edited;
    const changes = { body, mentions, visibility, custom, edited_at, warning };
    for (const it of this.copiesOf(post)) this.list.replace({ ...it, ...changes });
  }

  /** The feed's channel has no edits of shared posts, and nothing of authors with very many followers. */
  private followAuthors() {
    const wanted = [...new Set(this.posts.value.map((it) => it.author))].slice(0, AUTHORS_MAX);
    const begin = (author: string) =>
      this.roost.live.follow(`posts:${author}`, { onNews: (it) => this.receiveOf(author, it) });
    untracked(() => followOnly(this.authors, wanted, begin));
  }

  private receiveOf(author: string, news: Channels['posts']) {
    if ('edited' in news) {
      this.edit(news.edited);
    } else if ('withdrawn' in news) {
      this.withdraw(news.withdrawn.post);
    } else if ('post' in news && !news.post.reply_to) {
      const isFollowed = this.list.items.value.some((it) => it.author === author && !it.share);
      if (isFollowed) this.pullUnlessPushed(news.post.post);
    }
  }

  /** Only the server knows whether a post belongs in the feed: its author may have been muted. */
  private pullUnlessPushed(post: string) {
    if (this.announced.push(post) > 1) return;
    const pull = () => this.announced.splice(0).every((it) => this.has(it)) || this.refresh();
    this.pullTimer = setTimeout(pull, PULL_AFTER_MS * (1 + 4 * Math.random()));
  }

  private withdraw(post: string) {
    for (const key of [post, ...this.copiesOf(post).map(keyOf)]) this.list.remove(key);
  }

  /** A post and its shares. */
  private copiesOf(post: string) {
    return this.list.items.value.filter((it) => it.post === post);
  }

  private has(post: string) {
    return this.list.items.value.some((it) => it.post === post);
  }

  private async deliver({ post: body, key, created_at }: PendingPost) {
    if (Date.now() - Date.parse(created_at) > KEY_TTL_MS) {
      throw new Refusal(409, 'request_expired', 'The post may have been published already.', 'unknown');
    }
    this.sending = body;
    const post = await this.roost.call('post', '/v2/posts', { body, key, retry: false });
    return () => {
      const isInFeeds = !post.reply_to && post.visibility !== 'mentioned';
      if (isInFeeds && !this.echoes.value.includes(post.post) && !this.has(post.post)) this.list.add(post, true);
      [this.sending, this.echoes.value] = [null, []];
    };
  }

  /** Reads one page, or from the top as many posts as are loaded: any of them may have been deleted in a gap. */
  private async read(cursor: string | null) {
    const wanted = cursor ? 0 : Math.min(this.list.items.peek().length, REFRESHED_PAGES_MAX * PAGE_POSTS);
    const items: Post[] = [];
    const query = { limit: PAGE_POSTS, ...(cursor && { cursor }) };
    for await (const page of this.roost.pages('/v2/me/feed', { query })) {
      if (items.push(...page.items) >= wanted) return { items, next: page.next };
    }
    return { items };
  }
}
