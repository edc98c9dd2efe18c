// The client of roost for browsers and Node.js. `Roost` is the place to start.
export { computed, effect, type ReadonlySignal } from '@preact/signals-core';
export type { Conversations } from './chat/conversations.js';
export type { History } from './chat/history.js';
export type { NewMessage, PendingMessage } from './chat/outbox.js';
export { badgeOf, changesSetup, hasRole, newer, unreadOf } from './chat/rules.js';
export { isPassing, Refusal, Unreachable } from './errors.js';
export type { Feed, NewPost, PendingPost } from './feed.js';
export { newKey, pause } from './http.js';
export { LiveList, type Page } from './list.js';
export { followOnly, type Listener, type Live } from './live.js';
export type { Outbox } from './outbox.js';
export { Roost } from './roost.js';
export type { Channels, Routes, Schemas } from './schema.js';
export type { CallOptions, ChatEvent, Conversation, Message, Post, Role, Settings, TextStorage } from './types.js';
export type { UploadOptions } from './upload.js';
