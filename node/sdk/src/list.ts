// Items, newest first, as far as they are loaded. What comes while one reads waits until one wants to see it.
import { batch, signal } from '@preact/signals-core';
import { isPassing } from './errors.js';

/** Where a page begins, as the server has told it. */
type Cursor = string | number;
export type Page<Item, Next = Cursor> = { items: readonly Item[]; next?: Next | null | undefined };
type Kind<Item> = {
  read: (cursor: Cursor | null) => Promise<Page<Item>>;
  keyOf: (item: Item) => string;
  /** An item with another value than before is news again. Without it, none ever is. */
  newsOf?: (item: Item) => string;
};

const AGAIN_AFTER = 2_000;

export class LiveList<Item> {
  readonly items = signal<readonly Item[]>([]);
  /** What has come since, newest first. */
  readonly fresh = signal<readonly Item[]>([]);
  readonly isLoading = signal(true);
  readonly problem = signal<unknown>(null);
  /** How high each item was drawn, for a user who returns. */
  readonly heights = new Map<string, number>();
  /** Where the next page begins. `undefined`: nothing was read yet; `null`: that is all. */
  private next: Cursor | null | undefined;
  private busy: Promise<void> | null = null;
  private failed: (() => Promise<void>) | null = null;
  /** The changes since a read began. Its page may be older than they are, so they are applied again. */
  private meanwhile: (() => void)[] = [];

  constructor(private readonly kind: Kind<Item>) {}

  get isWhole() {
    return this.next === null;
  }

  /** Reads the next page. A page may be empty although more follow. */
  readonly more = async () => {
    if (this.busy || this.isWhole) return;
    await this.load(async () => {
      const page = await this.kind.read(this.next ?? null);
      const known = new Set(this.items.value.map(this.kind.keyOf));
      this.items.value = [...this.items.value, ...page.items.filter((it) => !known.has(this.kind.keyOf(it)))];
      this.next = page.next ?? null;
    });
    if (!this.problem.value && this.items.value.length === 0) await this.more();
  };

  /** Reads again what could not be read. */
  readonly retry = () => (this.failed && !this.busy ? this.load(this.failed) : this.more());

  /** Reads the first page again, after a gap. `isShown`: new items need not wait. */
  async refresh(isShown: boolean) {
    while (this.busy) await this.busy;
    if (this.next === undefined) return this.more();
    await this.load(async () => {
      const { keyOf } = this.kind;
      const page = await this.kind.read(null);
      const last = page.items.at(-1);
      const isLastPage = (page.next ?? null) === null;
      const at = last ? this.items.value.findIndex((it) => keyOf(it) === keyOf(last)) : -1;
      // Too much is new: begin anew. Otherwise the page replaces what it covers, and what was deleted is gone.
      if (at < 0 || isLastPage) this.next = page.next ?? null;
      const known = new Map(this.items.value.map((it) => [keyOf(it), this.newsOf(it)]));
      const isSeen = (it: Item) => isShown || at < 0 || known.get(keyOf(it)) === this.newsOf(it);
      const covered = new Set(page.items.map(keyOf));
      const rest = at < 0 || isLastPage ? [] : this.items.value.slice(at + 1).filter((it) => !covered.has(keyOf(it)));
      this.items.value = [...page.items.filter(isSeen), ...rest];
      this.fresh.value = page.items.filter((it) => !isSeen(it));
    });
  }

  /** Shows what has come since. */
  readonly reveal = () =>
    batch(() => {
      const shown = new Set(this.fresh.value.map(this.kind.keyOf));
      this.items.value = [...this.fresh.value, ...this.items.value.filter((it) => !shown.has(this.kind.keyOf(it)))];
      this.fresh.value = [];
    });

  /** An item has come, or has changed. `isShown`: it need not wait. */
  add(item: Item, isShown: boolean) {
    this.remember(() => this.add(item, isShown));
    const key = this.kind.keyOf(item);
    const isOld = (it: Item) => this.kind.keyOf(it) === key && this.newsOf(it) === this.newsOf(item);
    const holder = [this.items, this.fresh].find((it) => it.value.some(isOld));
    if (holder) {
      holder.value = holder.value.map((it) => (isOld(it) ? item : it));
      return;
    }
    const target = isShown ? this.items : this.fresh;
    target.value = [item, ...this.without(target.value, key)];
  }

  /** An item has changed. Where it is not loaded, it stays so. */
  replace(item: Item) {
    this.remember(() => this.replace(item));
    const key = this.kind.keyOf(item);
    for (const it of [this.items, this.fresh]) {
      if (it.value.some((old) => this.kind.keyOf(old) === key))
        it.value = it.value.map((old) => (this.kind.keyOf(old) === key ? item : old));
    }
  }

  remove(key: string) {
    this.remember(() => this.remove(key));
    this.items.value = this.without(this.items.value, key);
    this.fresh.value = this.without(this.fresh.value, key);
  }

  private remember(change: () => void) {
    if (this.busy) this.meanwhile.push(change);
  }

  private newsOf(item: Item) {
    return this.kind.newsOf?.(item) ?? '';
  }

  private without(items: readonly Item[], key: string) {
    return items.filter((it) => this.kind.keyOf(it) !== key);
  }

  private async load(work: () => Promise<void>) {
    this.isLoading.value = true;
    this.busy = this.attempt(work);
    await this.busy;
    this.busy = null;
    for (const change of this.meanwhile.splice(0)) change();
    this.isLoading.value = false;
  }

  private async attempt(work: () => Promise<void>) {
    try {
      await work();
      this.problem.value = this.failed = null;
    } catch (error) {
      this.problem.value = error;
      this.failed = work;
      if (isPassing(error)) setTimeout(this.retry, AGAIN_AFTER);
    }
  }
}
