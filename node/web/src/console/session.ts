// The connection of the console, and all that came over it since the page was opened.
import { batch, signal } from '@preact/signals';
import { Refusal } from 'roost-sdk';
import { call } from '../api/client';
import { follow, type Heard } from './follow';
import type { UpstreamLine } from './gateway/traffic';
import { type Change, Memory } from './memory';
import type { Status } from './status';

const KEPT = 'roost-operator-token'; // In this tab only.
const KEY_PREFIX = 'roost_key_';
const CHANNEL = 'cluster:status';
const [TOKEN_INVALID, PERMISSION_DENIED] = [3_500, 103];
const CHANGES_MAX = 100;
const STALE_MS = 3_000; // Reports come each second.
const SILENCE_MS = 6_000; // A node that is cut off does not say so.
const IDENTIFY_MS = 5_000;
export const SPAN_MS = 180_000; // What the small lines show.

export type Sample = {
  at: number;
  node: number;
  upstreams: UpstreamLine[];
  totals: Status['totals'];
  requests: ReadonlyMap<number, number | null>;
};
export type Refused = { is: 'wrong' | 'expired' | 'account' } | { is: 'ended'; reason: string };

export const token = signal(sessionStorage.getItem(KEPT));
export const identity = signal<{ id?: string | null; name: string; scopes: string[] } | null>(null);
/** `limited`: the key may not follow the status. */
export const link = signal<'off' | 'limited' | 'connecting' | 'again' | 'live'>('off');
export const refused = signal<Refused | null>(null);
export const status = signal<Status | null>(null);
export const samples = signal<readonly Sample[]>([]);
export const changes = signal<readonly Change[]>([]);
export const silentMs = signal(0); // 0 as long as reports come in time.

let memory = new Memory();
let heardAt = 0;
let triedAt = 0;
let identifiedAt = 0;
let hangUp = () => {};
export const movedAt = (shard: number) => memory.movedAt(shard);

function show(news: Status) {
  const at = Date.now();
  heardAt = at;
  // During an upgrade the socket may reach a node of release 4, which does not count them.
  news.copies ??= { kept: 3, wanted: 3, is_short: false };
  const sample = {
    at,
    node: news.node,
    upstreams: news.gateway?.upstreams ?? [],
    totals: news.totals,
    requests: new Map(news.nodes.map((it) => [it.node, it.requests ?? null])),
  };
  batch(() => {
    changes.value = [...memory.compare(news, at).reverse(), ...changes.value].slice(0, CHANGES_MAX);
    samples.value = [...samples.value.filter((it) => it.at > at - SPAN_MS), sample];
    [status.value, link.value, silentMs.value] = [news, 'live', 0];
  });
}

const reasonOf = (code: number, reason: string): Refused =>
  code === TOKEN_INVALID ? { is: 'wrong' } : code === PERMISSION_DENIED ? { is: 'account' } : { is: 'ended', reason };

function hear(heard: Heard) {
  if (heard.is === 'news') show(heard.data as Status);
  if (heard.is === 'connecting') link.value = heardAt ? 'again' : 'connecting';
  if (heard.is === 'refused') void refuse(heard.code, heard.reason);
}

async function refuse(code: number, reason: string) {
  const asked = token.value;
  if (asked?.startsWith(KEY_PREFIX)) {
    if (code === PERMISSION_DENIED) {
      link.value = 'limited';
      return;
    }
    // The socket does not say whether a key has expired.
    await identify();
  }
  if (asked === token.value) leave(reasonOf(code, reason));
}

/** Reads the name and the scopes of the credential. Logs out if it is a key that has expired or was revoked. */
async function identify() {
  const asked = token.value;
  if (!asked) return;
  identifiedAt = Date.now();
  try {
    const own = await call('get', '/v2/operator/whoami', { token: asked, retry: false });
    if (asked === token.value) identity.value = own;
  } catch (error) {
    // After any other failure `open` asks again.
    const isOver = asked === token.value && error instanceof Refusal && error.status === 401;
    if (isOver) leave({ is: error.code === 'token_expired' ? 'expired' : 'wrong' });
  }
}

function connect() {
  hangUp();
  triedAt = Date.now();
  if (token.value) hangUp = follow(CHANNEL, token.value, hear);
  void identify();
}

export function enter(wanted: string) {
  sessionStorage.setItem(KEPT, wanted);
  [token.value, refused.value] = [wanted, null];
  connect();
}

export function leave(why: Refused | null) {
  hangUp();
  sessionStorage.removeItem(KEPT);
  [memory, heardAt] = [new Memory(), 0];
  batch(() => {
    [token.value, refused.value, link.value, status.value] = [null, why, 'off', null];
    [samples.value, changes.value, silentMs.value, identity.value] = [[], [], 0, null];
  });
}

// Stays connected until the returned function is called.
export function open() {
  connect();
  const watch = setInterval(() => {
    if (!token.value) return;
    const isLimited = link.value === 'limited';
    if ((isLimited || !identity.value) && Date.now() - identifiedAt > IDENTIFY_MS) void identify();
    if (isLimited) return;
    const silent = Date.now() - heardAt;
    silentMs.value = heardAt && silent > STALE_MS ? silent : 0;
    if (Date.now() - Math.max(heardAt, triedAt) > SILENCE_MS) connect();
  }, 500);
  return () => {
    clearInterval(watch);
    hangUp();
  };
}
