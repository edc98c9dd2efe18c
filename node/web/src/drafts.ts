// What an account has begun to write. Drafts survive a reload, are shared by the tabs, and are deleted at log-out.
import { effect, type Signal, signal } from '@preact/signals';
import { me, remembered } from './state';

/** Converts a draft that is not plain JSON, such as one with uploads. */
export type Codec<Value, Stored> = { save: (value: Value) => Stored; restore: (stored: Stored) => Value };

const PREFIX = 'draft ';
const WRITTEN = ['body', 'warning', 'choices', 'pictures', 'files'];
const PLAIN = { save: (it: unknown) => it, restore: (it: unknown) => it };
const opened = new Map<string, { value: Signal<unknown>; reload: () => void }>();

/** The draft of this name of the account that is logged in. Assigning `blank` deletes it. */
export function draft<Value, Stored = Value>(name: string, blank: Value, codec = PLAIN as Codec<Value, Stored>) {
  const user = me.value?.user;
  const key = `${PREFIX}${user} ${name}`;
  const known = opened.get(key);
  if (known) return known.value as Signal<Value>;

  const encode = (it: Value) => JSON.stringify(codec.save(it));
  const read = () => {
    try {
      const text = localStorage.getItem(key);
      return text === null ? blank : codec.restore(JSON.parse(text));
    } catch {
      return blank;
    }
  };
  const value = signal(read());
  let saved = encode(value.peek());
  const reload = () => {
    const stored = read();
    saved = encode(stored);
    value.value = stored;
  };
  opened.set(key, { value, reload });
  // Unlike `subscribe`, this also follows the signals that the codec reads.
  effect(() => {
    const text = encode(value.value);
    // An upload that ends late, or a tab that has not heard of the log-out yet, must not bring a draft back.
    if (text === saved || !user || remembered()?.user !== user) return;
    saved = text;
    try {
      if (text === encode(blank)) localStorage.removeItem(key);
      else localStorage.setItem(key, text);
    } catch {
      // The storage is full: the draft lasts as long as this page.
    }
  });
  return value;
}

/** Whether the account that is logged in has a draft of this name. */
export const hasDraft = (name: string) => localStorage.getItem(`${PREFIX}${me.value?.user} ${name}`) !== null;

/** Whether a stored value has a text or a file at any depth. Others hold preferences, such as the audience of the next post. */
const isWritten = (stored: unknown): boolean =>
  stored instanceof Object &&
  Object.entries(stored).some(([name, it]) => (WRITTEN.includes(name) && it?.length > 0) || isWritten(it));

/** Whether the account that is logged in has begun to write something, or has messages that are not sent. */
export const hasWrittenDrafts = () =>
  Object.entries(localStorage).some(
    ([key, text]) => key.startsWith(`${PREFIX}${me.value?.user} `) && isWritten(JSON.parse(text)),
  );

/** Deletes the drafts of all accounts except one. */
export function keepDraftsOf(user: string | null) {
  for (const key of new Set([...Object.keys(localStorage), ...opened.keys()])) {
    if (!key.startsWith(PREFIX) || key.startsWith(`${PREFIX}${user} `)) continue;
    localStorage.removeItem(key);
    opened.get(key)?.reload();
  }
}

addEventListener('storage', ({ key }) => opened.get(key ?? '')?.reload());
