// Messages on their way. The server takes each `client_id` once, so they need no Idempotency-Key.
import { newKey } from '../http.js';
import type { Roost } from '../roost.js';
import type { ChatEvent, Message } from '../types.js';

export type NewMessage = Pick<Message, 'body'> & Partial<Pick<Message, 'custom' | 'files' | 'reply_to'>>;
export type PendingMessage = { conversation: string; message: Message; error?: unknown };

/** Makes the message that is shown until the server has confirmed it. */
export function provisional(written: NewMessage & Pick<Message, 'author' | 'thread'>): Message {
  const now = new Date().toISOString();
  return {
    ...written,
    author_id: written.author?.user ?? null,
    handle: written.author?.handle ?? null,
    files: written.files ?? [],
    client_id: newKey(),
    created_at: now,
    seq: 0,
    version: 0,
    state: 'visible',
    mentions: [],
    reactions: [],
    replies: 0,
  };
}

/** Sends a message, and returns the reply in the form of an event. */
export async function deliver({ call }: Roost, { conversation, message }: PendingMessage): Promise<ChatEvent> {
  const { client_id, body, custom, files, reply_to = null, thread = null } = message;
  const once = { key: null, retry: false };
  for (const { file, description } of files) {
    if (description) await call('put', '/v2/me/files/{file}', { ...once, path: { file }, body: { description } });
  }
  const sent = await call('post', '/v2/conversations/{conversation}/messages', {
    ...once,
    path: { conversation },
    body: { client_id, body, files: files.map((it) => it.file), reply_to, thread, ...(custom && { custom }) },
  });
  return { conversation, change: { sent: sent.seq }, message: sent };
}
