// Headers, requests, responses and `fetch`. Header objects, streams and signals are made on first use.

import { bytesOf, decoded, incomingStream, outgoing, REQUEST_ID, undecoded } from './bodies.js';
import { decode, isBinary, view } from './encoding.js';
import { AbortSignal } from './events.js';
import { Blob, decodeForm, encodeForm, FormData } from './forms.js';
import { expose, refuse, STATE, text, unsupported } from './native.js';
import { callHost } from './pending.js';
import { collect, ReadableStream, streamOf } from './streams.js';
import { byName, Pairs, pairsOf, removePairs, setPair, URL, URLSearchParams } from './url.js';

/** Most redirects that one `fetch` follows. Source: the Fetch standard. */
const REDIRECTS_MAX = 20;
const REDIRECT_STATUSES = [301, 302, 303, 307, 308];
const NULL_BODY_STATUSES = [204, 205, 304];
const CREDENTIAL_HEADERS = ['authorization', 'cookie', 'host', 'proxy-authorization'];
const BODY_HEADERS = ['content-encoding', 'content-language', 'content-length', 'content-location', 'content-type'];
const TOKEN = /^[\w!#$%&'*+.^`|~-]+$/;

function headerName(name) {
  if (!TOKEN.test(name)) throw new TypeError(`Invalid header name: ${name}`);
  return `${name}`.toLowerCase();
}

function header(name, value) {
  const trimmed = text(value).replace(/^[\t\n\r ]+|[\t\n\r ]+$/g, '');
  if (/[\0\r\n]/.test(trimmed)) throw new TypeError(`Invalid value of the header ${name}`);
  return [headerName(name), trimmed];
}

function headerList(init) {
  if (init === undefined) return [];
  return init instanceof Headers ? [...init[STATE]] : pairsOf(init).map(([name, value]) => header(name, value));
}

class Headers extends Pairs {
  constructor(init) {
    super();
    this[STATE] = headerList(init);
  }

  getAll(name) {
    return super.getAll(headerName(name));
  }

  get(name) {
    const values = this.getAll(name);
    return values.length > 0 ? values.join(', ') : null;
  }

  getSetCookie() {
    return this.getAll('set-cookie');
  }

  append(name, value) {
    this[STATE].push(header(name, value));
  }

  set(name, value) {
    setPair(this[STATE], header(name, value));
  }

  delete(name) {
    const wanted = headerName(name);
    removePairs(this[STATE], (pair) => pair[0] === wanted);
  }

  entries() {
    const combined = [];
    for (const [name, value] of this[STATE].toSorted(byName)) {
      const last = combined.at(-1);
      if (last?.[0] === name && name !== 'set-cookie') last[1] += `, ${value}`;
      else combined.push([name, value]);
    }
    return combined.values();
  }
}

/** Returns the content of a body, which is a string, bytes or a stream, and its content type. */
function extract(body) {
  if (typeof body === 'string') return [body.toWellFormed(), 'text/plain;charset=UTF-8'];
  if (body instanceof ReadableStream) {
    if (body.locked || body[STATE].isDisturbed) throw new TypeError('The stream has already been used');
    return [body];
  }
  if (isBinary(body)) return [view(body).slice()];
  if (body instanceof Blob) return [body[STATE].slice(), body.type];
  if (body instanceof FormData) return encodeForm(body);
  if (body instanceof URLSearchParams) return [`${body}`, 'application/x-www-form-urlencoded;charset=UTF-8'];
  return extract(`${body}`);
}

function setContent(state, content, type) {
  state.content = content;
  if (type && !state.headers.some((pair) => pair[0] === 'content-type')) state.headers.push(['content-type', type]);
}

function checkUnused(message) {
  if (message.bodyUsed || message[STATE].content?.locked) throw new TypeError('The body has already been used');
}

/** Marks a body as used, and returns its content. */
export function take(message) {
  checkUnused(message);
  const state = message[STATE];
  state.isUsed = state.content !== null;
  return state.content;
}

/** Uses up a body. Returns a string or bytes, or a promise of bytes. */
function consume(message) {
  const content = take(message) ?? '';
  return content instanceof ReadableStream ? collect(content) : content;
}

function cloneState(message) {
  checkUnused(message);
  const state = message[STATE];
  const copy = { ...state, headers: [...state.headers] };
  if (state.content instanceof ReadableStream) [state.content, copy.content] = state.content.tee();
  else if (state.content instanceof Uint8Array) copy.content = state.content.slice();
  return copy;
}

/** The base of requests and responses. Their constructors take `STATE` and a state from this module. */
class Message {
  #headers;

  get headers() {
    if (!this.#headers) {
      this.#headers = new Headers();
      this.#headers[STATE] = this[STATE].headers;
    }
    return this.#headers;
  }

  get url() {
    return this[STATE].url ?? '';
  }

  /** Hints for Cloudflare's network, which are kept and have no effect. */
  get cf() {
    return this[STATE].cf;
  }

  get body() {
    const state = this[STATE];
    if (state.content !== null && !(state.content instanceof ReadableStream)) {
      state.content = streamOf(state.isUsed ? [] : bytesOf(state.content));
      if (state.isUsed) state.content.getReader();
    }
    return state.content;
  }

  get bodyUsed() {
    return Boolean(this[STATE].isUsed || this[STATE].content?.[STATE]?.isDisturbed);
  }

  async bytes() {
    return bytesOf(await consume(this));
  }

  async arrayBuffer() {
    return (await this.bytes()).buffer;
  }

  async text() {
    return decode(await consume(this));
  }

  async json() {
    return JSON.parse(await this.text());
  }

  async blob() {
    return new Blob([await consume(this)], { type: this.headers.get('content-type') });
  }

  async formData() {
    return decodeForm(await this.bytes(), this.headers.get('content-type') ?? '');
  }
}

function requestUrl(input) {
  const url = new URL(input);
  if (url.username || url.password) throw new TypeError('The URL of a request must not contain credentials');
  return url.href;
}

function requestMethod(method) {
  if (!TOKEN.test(method) || /^(connect|trace|track)$/i.test(method)) throw new TypeError(`Invalid method: ${method}`);
  return `${method}`.toUpperCase();
}

function encodingMode(init, option) {
  const mode = init[option];
  if (mode === undefined || mode === 'automatic' || mode === 'manual') return mode;
  throw new TypeError(`The option "${option}" must be "automatic" or "manual"`);
}

function requestState(input, init) {
  if (init.integrity) throw unsupported('The option "integrity" of Request');
  if (init.cache === 'only-if-cached') throw unsupported('The cache mode "only-if-cached"');
  const base = input instanceof Request ? input[STATE] : { url: requestUrl(input), method: 'GET', headers: [] };
  const state = {
    url: base.url,
    method: init.method === undefined ? base.method : requestMethod(init.method),
    headers: init.headers === undefined ? [...base.headers] : headerList(init.headers),
    redirect: init.redirect ?? base.redirect ?? 'follow',
    cache: init.cache ?? base.cache,
    cf: init.cf ?? base.cf,
    encodeResponseBody: encodingMode(init, 'encodeResponseBody') ?? base.encodeResponseBody,
    signal: init.signal === undefined ? base.signal : init.signal,
    content: null,
  };
  if (!['error', 'follow', 'manual'].includes(state.redirect)) throw new TypeError('Invalid redirect mode');
  if ((init.body ?? base.content) != null && (state.method === 'GET' || state.method === 'HEAD')) {
    throw new TypeError(`A ${state.method} request cannot have a body`);
  }
  if (init.body != null) setContent(state, ...extract(init.body));
  else if (input instanceof Request) state.content = take(input);
  return state;
}

class Request extends Message {
  constructor(input, init) {
    super();
    this[STATE] = input === STATE ? init : requestState(input, init ?? {});
  }

  get method() {
    return this[STATE].method;
  }

  get redirect() {
    return this[STATE].redirect ?? 'follow';
  }

  get cache() {
    return this[STATE].cache;
  }

  get signal() {
    this[STATE].signal ??= Object.assign(new AbortSignal(), { [STATE]: { neverAborts: true } });
    return this[STATE].signal;
  }

  clone() {
    return new Request(STATE, cloneState(this));
  }
}

function responseState(init, content, type) {
  const status = Math.trunc(init?.status ?? 200);
  if (!(status >= 200 && status <= 599)) throw new RangeError('The status must be from 200 to 599');
  if (content !== null && NULL_BODY_STATUSES.includes(status)) {
    throw new TypeError(`A response with status ${status} cannot have a body`);
  }
  const state = { status, headers: headerList(init?.headers), content: null };
  if (init) {
    refuse(init, ['webSocket'], 'Response');
    state.cf = init.cf;
    state.encodeBody = init[STATE]?.encodeBody ?? encodingMode(init, 'encodeBody');
    if (init.statusText) state.statusText = text(init.statusText);
    if (state.statusText && /[^\t -~\x80-\uffff]/.test(state.statusText)) throw new TypeError('Invalid status text');
  }
  setContent(state, content, type);
  return state;
}

export class Response extends Message {
  constructor(body, init) {
    super();
    this[STATE] = body === STATE ? init : responseState(init, ...(body == null ? [null] : extract(body)));
  }

  static json(value, init) {
    const json = JSON.stringify(value);
    if (json === undefined) throw new TypeError('The value cannot be written as JSON');
    return new Response(STATE, responseState(init, json, 'application/json'));
  }

  static redirect(url, status = 302) {
    if (!REDIRECT_STATUSES.includes(status)) throw new RangeError(`The status ${status} is not a redirect`);
    return new Response(null, { status, headers: { location: new URL(url) } });
  }

  static error() {
    return new Response(STATE, { status: 0, headers: [], content: null });
  }

  get status() {
    return this[STATE].status;
  }

  get statusText() {
    return this[STATE].statusText ?? '';
  }

  get ok() {
    return this.status >= 200 && this.status < 300;
  }

  get redirected() {
    return this[STATE].redirected ?? false;
  }

  get type() {
    return this.status === 0 ? 'error' : 'default';
  }

  clone() {
    return new Response(STATE, cloneState(this));
  }
}

function lowerNames(headers) {
  for (let index = 0; index < headers.length; index++) headers[index][0] = headers[index][0].toLowerCase();
  return headers;
}

/** Returns the request for the head and body of a frame. Without a body, it has a stream. */
export function incomingRequest({ method, url, headers }, body) {
  const content =
    body?.length === 0 || method === 'GET' || method === 'HEAD' ? null : (body ?? incomingStream(REQUEST_ID));
  return new Request(STATE, { method, url, headers: lowerNames(headers), content, redirect: 'manual', cf: {} });
}

/** Changes a request into the one that follows a redirect. */
function follow(request, status, location) {
  if (status !== 303 && request.content instanceof ReadableStream) {
    throw new TypeError('A request whose body is a stream cannot follow this redirect');
  }
  const drop = (names) => removePairs(request.headers, ([name]) => names.includes(name));
  const url = new URL(location, request.url);
  if (url.origin !== new URL(request.url).origin) drop(CREDENTIAL_HEADERS);
  request.url = requestUrl(url);
  const { method } = request;
  if (status === 303 ? method !== 'HEAD' : status <= 302 && method === 'POST') {
    Object.assign(request, { method: 'GET', content: '' });
    drop(BODY_HEADERS);
  }
}

/** Sets the headers that follow from the options. The server is offered only encodings that can be decoded here. */
function negotiate({ headers, [STATE]: { cache, encodeResponseBody } }) {
  const accepted = headers.get('accept-encoding');
  if (accepted !== null && encodeResponseBody !== 'manual') {
    headers.set('accept-encoding', accepted.match(/\b(gzip|br)\b[^,]*/gi)?.join(', ') ?? 'identity');
  }
  if (cache !== 'no-store' && cache !== 'no-cache' && cache !== 'reload') return;
  for (const name of ['cache-control', 'pragma']) if (!headers.has(name)) headers.set(name, 'no-cache');
}

/** Sends a request once, and returns the state of its response. */
async function exchange(request) {
  const [url] = request.url.split('#');
  if (!/^https?:/.test(url)) throw unsupported(`The scheme ${new URL(url).protocol}`);
  const signal = request.signal?.[STATE]?.neverAborts ? undefined : request.signal;
  const sent = await outgoing(request.content);
  if (sent.content === 'Whole') request.content = sent.body;
  const call = { Fetch: { method: request.method, url, headers: request.headers } };
  const [[{ status, reason, headers }, stream], body] = await callHost(call, sent.body, { ...sent, signal });
  const encodeBody = request.encodeResponseBody;
  const state = { status, statusText: reason, headers: lowerNames(headers), content: null, url, encodeBody };
  if (NULL_BODY_STATUSES.includes(status) || request.method === 'HEAD') return state;
  const content = stream === null ? body : incomingStream(stream, signal);
  state.content = encodeBody === 'manual' ? undecoded(content, headers) : decoded(content, headers);
  return state;
}

async function fetch(input, init) {
  const message = new Request(input, init);
  const request = message[STATE];
  negotiate(message);
  for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects++) {
    const response = new Response(STATE, { ...(await exchange(request)), redirected: redirects > 0 });
    const { status, content } = response[STATE];
    const location = REDIRECT_STATUSES.includes(status) ? response.headers.get('location') : null;
    if (location === null || request.redirect === 'manual') return response;
    await content?.cancel?.();
    if (request.redirect === 'error') throw new TypeError('The response is a redirect');
    follow(request, status, location);
  }
  throw new TypeError('Too many redirects');
}

expose({ fetch, Headers, Request, Response });
