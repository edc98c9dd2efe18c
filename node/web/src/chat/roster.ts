import { useSignal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import { changesSetup } from 'roost-sdk';
import { call } from '../api/client';
import { conversations } from './conversations';
import type { Member, Roster } from './types';

const PAGE_USERS = 100;

/** The first pages of the users of a conversation. They are read again when a role changes. */
export function useRoster(id: string, roster: Roster, pages: number) {
  const found = useSignal<{ users: readonly Member[]; hasMore: boolean } | null>(null);
  const error = useSignal<unknown>(null);
  const latest = useRef(0);
  const load = async () => {
    const turn = ++latest.current;
    try {
      const told = await read(id, roster, pages);
      if (turn !== latest.current) return;
      found.value = told;
      error.value = null;
    } catch (reason) {
      if (turn === latest.current) error.value = reason;
    }
  };
  useEffect(() => {
    void load();
    return conversations().listen({ id, onEvent: (event) => changesSetup(event) && load(), onGap: load });
  }, [id, roster, pages]);
  return { users: found.value?.users, hasMore: found.value?.hasMore, error: error.value, load };
}

async function read(conversation: string, roster: Roster, pages: number) {
  const users: Member[] = [];
  let cursor: string | null | undefined;
  for (let count = 0; count < pages && cursor !== null; count++) {
    const query = { roster, limit: PAGE_USERS, ...(cursor && { cursor }) };
    const page = await call('get', '/v2/conversations/{conversation}/members', { path: { conversation }, query });
    users.push(...page.items);
    cursor = page.next ?? null;
  }
  return { users, hasMore: cursor !== null };
}
