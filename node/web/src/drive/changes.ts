// Follows the changes of a drive: one's own by its channel, a shared folder by long polls.
import { useEffect } from 'preact/hooks';
import { pause } from 'roost-sdk';
import { call, follow } from '../api/client';
import { me } from '../state';

/** Changes within this time cause one reload. */
const BATCH_MS = 300;
const RETRY_MS = 5_000;
const WAIT_SECONDS = '40';

export function useOwnChanges(onChange: () => void, isWanted = true) {
  useEffect(() => {
    if (!isWanted || !me.value) return;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const onNews = () => {
      timer ??= setTimeout(() => {
        timer = undefined;
        onChange();
      }, BATCH_MS);
    };
    const stop = follow(`drive:${me.value.user}`, { onNews, onGap: onNews });
    return () => {
      clearTimeout(timer);
      stop();
    };
  }, [isWanted]);
}

/** `cursor` is that of the latest listing: `onChange` reads another, with which the next poll begins. */
export function useSharedChanges(share: string | undefined, cursor: string | null | undefined, onChange: () => void) {
  useEffect(() => {
    if (!share || !cursor) return;
    const stop = new AbortController();
    void poll(share, cursor, onChange, stop.signal);
    return () => stop.abort();
  }, [share, cursor]);
}

async function poll(share: string, first: string, onChange: () => void, signal: AbortSignal) {
  for (let cursor = first; !signal.aborted; await pause(BATCH_MS)) {
    try {
      const query = { share, cursor, wait_seconds: WAIT_SECONDS };
      const { items, next } = await call('get', '/v2/drive/changes', { query, signal, retry: false, timeoutMs: 0 });
      cursor = next;
      if (items.length) onChange();
    } catch {
      if (signal.aborted) return;
      // The listing shows what is wrong, or brings a cursor that has not expired.
      onChange();
      await pause(RETRY_MS);
    }
  }
}
