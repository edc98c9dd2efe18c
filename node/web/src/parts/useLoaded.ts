import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { me } from '../state';

const SEEN_MAX = 50;
const seen = new Map<string, unknown>();

/**
 * Reads what a page shows. `name` tells it from all else: a user who returns sees at once what was there last.
 * With `isKept`, that is not read again.
 */
export function useLoaded<Value>(name: string, read: () => Promise<Value>, isKept = false) {
  const key = `${me.value?.user} ${name}`;
  const value = useSignal<Value | null>((seen.get(key) as Value | undefined) ?? null);
  const error = useSignal<unknown>(null);
  const load = async () => {
    error.value = null;
    try {
      value.value = await read();
      remember(key, value.value);
    } catch (reason) {
      error.value = reason;
    }
  };
  useEffect(() => {
    if (!isKept || !value.value) void load();
  }, []);
  return { value, error, load };
}

function remember(key: string, value: unknown) {
  seen.delete(key);
  seen.set(key, value);
  const [oldest] = seen.keys();
  if (seen.size > SEEN_MAX && oldest) seen.delete(oldest);
}
