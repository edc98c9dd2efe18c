// Requests: their encoding, credentials, timeouts and retries.
import { errorOf, isPassing, Refusal, retryAfterMs, Unreachable } from './errors.js';
import type { CallOptions, Settings } from './settings.js';
import type { Tokens } from './tokens.js';
import { fetchWithProgress } from './xhr.js';

export type RequestOptions = CallOptions & { path?: Record<string, unknown>; query?: object; body?: unknown };
type Read<Value> = (response: Response, stopTimer: () => void) => Promise<Value>;

/** Between attempts: a shard has another leader within a second, and a node is back after a few. */
const PAUSES_MS = [200, 400, 800, 1_600, 3_000];
/** A longer `Retry-After` is left to the caller. */
const RETRY_AFTER_MS_MAX = 5_000;
const TIMEOUT_MS = 10_000;
/** Browsers allow 64 KiB for all such requests together. */
const KEEPALIVE_CHARS_MAX = 4_000;
const KEY_BYTES = 16;

export class Http {
  isClosed = false;
  private readonly settings: Settings;
  private readonly tokens: Tokens;

  constructor(settings: Settings, tokens: Tokens) {
    this.settings = settings;
    this.tokens = tokens;
  }

  /** Sends a request until it is answered or out of attempts. All attempts have the same Idempotency-Key. */
  async send<Value>(method: string, path: string, options: RequestOptions, read: Read<Value>): Promise<Value> {
    const [url, request] = [this.settings.url + addressOf(path, options), encode(method.toUpperCase(), options)];
    const pauses = options.retry === false ? [] : [...PAUSES_MS];
    let stale: string | null = null;
    let mayHaveArrived = false;
    for (;;) {
      if (this.isClosed) throw new DOMException('The client is closed.', 'AbortError');
      const { generation } = this.tokens;
      let token: string | null = null;
      try {
        token = options.token || (await this.tokens.after(stale).catch(noToken));
        return await attempt(url, withToken(request, token), options, read);
      } catch (error) {
        options.signal?.throwIfAborted();
        const isRefusal = error instanceof Refusal;
        // These refusals come before the key is looked up, so they say nothing about an earlier attempt.
        if (isRefusal && mayHaveArrived && (isPassing(error) || error.isOfSession)) error.effect = 'unknown';
        mayHaveArrived ||= !isRefusal || error.effect === 'unknown';
        if (isRefusal && error.isOfSession && !options.token) {
          if (token && !stale && this.settings.getToken) {
            stale = token;
            continue;
          }
          if (generation === this.tokens.generation) this.settings.onSessionEnd?.();
        }
        const [pauseMs, askedMs] = [pauses.shift(), retryAfterMs(error)];
        if (!pauseMs || !isPassing(error) || askedMs > RETRY_AFTER_MS_MAX || isOffline()) throw error;
        await pause(Math.max(askedMs, pauseMs * (0.75 + Math.random() / 2)), options.signal);
      }
    }
  }
}

/** Reads JSON, a file or nothing. A stored file takes ranges, and stays a file even if it contains JSON. */
export const readReply: Read<unknown> = async (response, stopTimer) => {
  const { status, headers } = response;
  if (status === 204) return undefined;
  if (headers.get('content-type')?.startsWith('application/json') && !headers.has('accept-ranges')) {
    return response.json();
  }
  stopTimer();
  return response.blob();
};

/** Makes an Idempotency-Key. Browsers have `crypto.randomUUID` only in secure contexts. */
export const newKey = () =>
  Array.from(crypto.getRandomValues(new Uint8Array(KEY_BYTES)), (it) => it.toString(16).padStart(2, '0')).join('');

/** Waits for some milliseconds, or until the signal aborts. */
export const pause = (ms: number, signal?: AbortSignal) =>
  new Promise<void>((resolve) => {
    const end = () => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', end);
      resolve();
    };
    const timer = setTimeout(end, signal?.aborted ? 0 : ms);
    signal?.addEventListener('abort', end);
  });

export const isOffline = () => globalThis.navigator?.onLine === false;

const noToken = (cause: unknown) => Promise.reject(new Unreachable(`getToken failed: ${cause}`, { cause }));

function addressOf(template: string, { path = {}, query = {} }: RequestOptions) {
  const filled = template.replace(/\{([^}]+)\}/g, (_, name: string) => {
    const value = String(path[name] ?? '');
    // URLs resolve dots, even escaped ones, so the request would reach another route.
    if (/^\.{0,2}$/.test(value)) throw new TypeError(`path.${name} of ${template} cannot be "${value}"`);
    return encodeURIComponent(value);
  });
  const search = String(new URLSearchParams(Object.entries(query).filter(([, it]) => it !== undefined && it !== null)));
  return search ? `${filled}?${search}` : filled;
}

function encode(method: string, { body, key, actAs, keepalive, headers: given }: RequestOptions): RequestInit {
  const headers = new Headers(given);
  const add = (name: string, value: string) => headers.has(name) || headers.set(name, value);
  if (method !== 'GET' && key !== null) add('idempotency-key', key ?? newKey());
  if (actAs !== undefined) add('roost-act-as', actAs);
  if (body instanceof Blob) {
    add('content-type', body.type || 'application/octet-stream');
    return { method, headers, body };
  }
  const text = body === undefined ? null : JSON.stringify(body);
  if (text) add('content-type', 'application/json');
  keepalive ??= ['PUT', 'PATCH', 'DELETE'].includes(method) && (text?.length ?? 0) <= KEEPALIVE_CHARS_MAX;
  return { method, headers, body: text, keepalive };
}

function withToken(request: RequestInit, token: string | null): RequestInit {
  if (!token) return request;
  const headers = new Headers(request.headers);
  headers.set('authorization', `Bearer ${token}`);
  return { ...request, headers, credentials: 'omit' };
}

async function attempt<Value>(url: string, request: RequestInit, options: RequestOptions, read: Read<Value>) {
  const { signal, onProgress, timeoutMs = request.body instanceof Blob ? 0 : TIMEOUT_MS } = options;
  signal?.throwIfAborted();
  const stop = new AbortController();
  const abort = () => stop.abort();
  signal?.addEventListener('abort', abort);
  const timer = timeoutMs ? setTimeout(abort, timeoutMs) : undefined;
  let response: Response | undefined;
  try {
    const sent = { ...request, signal: stop.signal };
    response = await (onProgress ? fetchWithProgress(url, sent, onProgress) : fetch(url, sent));
    if (!response.ok) throw await errorOf(response);
    return await read(response, () => clearTimeout(timer));
  } catch (cause) {
    if (response?.ok === false) throw cause;
    const { origin } = new URL(url);
    const page = globalThis.location?.origin ?? origin;
    // A browser does not tell the page that its origin was refused.
    const hint = page === origin ? '' : ` If it is running, its setting \`origins\` has to allow ${page}.`;
    throw new Unreachable(`No answer from ${origin}.${hint}`, { cause });
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener('abort', abort);
  }
}
