// Messages on their way: shown at once, and sent in order until the server answers. They outlive a reload of the tab.
import { batch, effect, signal, untracked } from '@preact/signals';
import { call, isPassing, pause } from '../api/client';
import { newKey } from '../api/key';
import { me } from '../state';
import { conversations } from './conversations';
import type { Message } from './types';

/** `error`: why it was refused. It then waits until the user sends it again or discards it. */
export type Pending = { conversation: string; message: Message; error?: unknown };

const AGAIN_AFTER_MS = 1_000;
const STORED = 'chat outbox';

export const outbox = signal<readonly Pending[]>(JSON.parse(sessionStorage.getItem(STORED) ?? '[]'));
let isSending = false;

export function send(conversation: string, written: Pick<Message, 'body' | 'files' | 'reply_to' | 'thread'>) {
  const { user, handle } = me.value!;
  const message: Message = {
    ...written,
    client_id: newKey(),
    author: { user, handle },
    sent_at: new Date().toISOString(),
    seq: 0,
    // Any copy of the server replaces this one.
    version: 0,
    state: 'visible',
    mentions: [],
    reactions: [],
    replies: 0,
  };
  store([...outbox.value, { conversation, message }]);
}

export const sendAgain = (pending: Pending) => noteError(pending, null);
export const discard = (pending: Pending) => store(outbox.value.filter((it) => it !== pending));

const noteError = (pending: Pending, error: unknown) =>
  store(outbox.value.map((it) => (it === pending ? { ...it, error } : it)));

function store(all: readonly Pending[]) {
  outbox.value = all;
  sessionStorage.setItem(STORED, JSON.stringify(all.filter((it) => !it.error)));
  void sendAll();
}

async function sendAll() {
  if (isSending) return;
  isSending = true;
  const first = () => outbox.value.find((it) => !it.error);
  for (let pending = first(); pending; pending = first()) {
    try {
      await deliver(pending);
    } catch (error) {
      if (isPassing(error)) await pause(AGAIN_AFTER_MS);
      else noteError(pending, error);
    }
  }
  isSending = false;
}

async function deliver(pending: Pending) {
  const { conversation, message } = pending;
  const { client_id, body, files, reply_to = null, thread = null } = message;
  const { receive } = conversations();
  const once = { key: null, isPatient: false };
  for (const { file, description } of files) {
    if (description) await call('put', '/v1/me/files/{file}', { ...once, path: { file }, body: { description } });
  }
  const sent = await call('post', '/v1/conversations/{conversation}/messages', {
    ...once,
    path: { conversation },
    body: { client_id, body, files: files.map((it) => it.file), reply_to, thread },
  });
  batch(() => {
    receive({ conversation, change: { sent: sent.seq }, message: { ...message, ...sent } });
    discard(pending);
  });
}

// Nothing is sent in the name of another account.
effect(() => {
  const user = me.value?.user;
  untracked(() => store(outbox.value.filter((it) => it.message.author?.user === user)));
});
