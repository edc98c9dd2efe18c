// The types that are derived from the OpenAPI document.
import type { Channels, Routes, Schemas } from './schema.js';
import type { CallOptions, Settings } from './settings.js';

export type { CallOptions, Settings };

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
