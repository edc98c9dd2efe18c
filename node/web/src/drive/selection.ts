// The selected entries of a folder. They are held by id, so they stay selected when the listing changes.
import { computed, type ReadonlySignal, signal } from '@preact/signals';
import type { Entry } from './rules';

export type Selection = ReturnType<typeof selectionOf>;

export function selectionOf(all: ReadonlySignal<readonly Entry[]>) {
  const ids = signal<ReadonlySet<string>>(new Set());
  const entries = computed(() => all.value.filter((it) => ids.value.has(it.entry)));
  const has = (it: Entry) => ids.value.has(it.entry);
  // Where a range begins, and what was selected before it.
  let anchor: Entry | undefined;
  let beforeRange: readonly Entry[] = [];
  const set = (wanted: readonly Entry[], from = wanted[0]) => {
    [anchor, beforeRange] = [from, wanted];
    ids.value = new Set(wanted.map((it) => it.entry));
  };
  const indexOf = (wanted?: Entry) => all.value.findIndex((it) => it.entry === wanted?.entry);
  return {
    entries,
    has,
    set,
    toggle: (it: Entry) =>
      set(has(it) ? entries.value.filter(({ entry }) => entry !== it.entry) : [...entries.value, it], it),
    /** Selects the range up to `end`. Without an anchor it begins at `start`. */
    extend(end: Entry, start = end) {
      if (indexOf(anchor) < 0) anchor = start;
      const ends = [indexOf(anchor), indexOf(end)];
      const range = all.value.slice(Math.min(...ends), Math.max(...ends) + 1);
      ids.value = new Set([...beforeRange, ...range].map((it) => it.entry));
    },
    /** What an action on an entry applies to: the whole selection, if the entry is in it. */
    targetsOf: (it: Entry) => (has(it) ? entries.value : [it]),
  };
}
