// Settings, and the types that are derived from the OpenAPI document.
import type { Channels, Routes, Schemas } from './schema.js';

export type Settings = {
  /** The address of a node or of its load balancer, such as `http://127.0.0.1:8080`. */
  url: string;
  /** A user's token or an API key. Without it and `getToken`, the session cookie of the page's own origin counts. */
  token?: string;
  /** Fetches a token, at first and whenever one has expired. `null` means that the user has logged out. */
  getToken?: () => Promise<string | null>;
  /** Is called when a request finds that the session has ended, and no new token helps. */
  onSessionEnd?: () => void;
  /** How live updates arrive. The default is `websocket` where the runtime has it. */
  transport?: 'websocket' | 'http_stream';
};

export type CallOptions = {
  /** The Idempotency-Key of a write; by default a new one. `null` is for writes that are safe to repeat anyway. */
  key?: string | null;
  /** `false` turns retries off. */
  retry?: boolean;
  /** A credential in place of the client's own. */
  token?: string;
  /** The external id of the user for whom a server acts. */
  actAs?: string;
  headers?: Record<string, string>;
  signal?: AbortSignal | undefined;
  /** The limit of one attempt: 10 seconds by default, and none for the bytes of a file. 0 means no limit. */
  timeoutMs?: number;
  /** Lets a small request outlive the page. It is the default for PUT, PATCH and DELETE. */
  keepalive?: boolean;
  /** Reports how much of the body has been sent, from 0 to 1. Outside of browsers it reports only the end. */
  onProgress?: (part: number) => void;
};

/** What the SDK needs of `sessionStorage` or `localStorage`. */
export type TextStorage = {
  getItem(key: string): string | null;
  setItem(key: string, value: string): void;
  removeItem(key: string): void;
};

export type Post = Schemas['HomeItem'];
export type Conversation = Schemas['ConversationView'];
export type Message = Schemas['MessageView'];
export type Role = Schemas['ChatRole'];
export type ChatEvent = Channels['chat'];

export type Method = 'get' | 'post' | 'put' | 'patch' | 'delete';
export type PathOf<M extends Method, Key = keyof Routes> = Key extends `${Uppercase<M>} ${infer Path}` ? Path : never;
type At<Key> = Key extends keyof Routes ? Routes[Key] : never;
export type Route<M extends Method, P extends string> = At<`${Uppercase<M>} ${P}`>;
export type Reply<R> = R extends { reply: infer Value } ? Value : never;
export type Item<R> = R extends { reply: { items: (infer Value)[] } } ? Value : never;
type Options<R> = Omit<R, 'reply'> & CallOptions;
/** The options may be left out if the route requires none. */
export type Arguments<R> = object extends Options<R> ? [options?: Options<R>] : [options: Options<R>];
type Lists = { [Key in keyof Routes]: Routes[Key] extends { reply: { items: unknown; next: unknown } } ? Key : never };
export type ListPath = PathOf<'get', Lists[keyof Routes]>;
