// The event loop, driven by `worker.rs`: frames come in, handlers run, and frames go out as `wire.rs` describes them.

import './clone.js';
import './crypto.js';
import './transforms.js';
import { environment } from './bindings.js';
import { encoded, outgoing, REQUEST_ID } from './bodies.js';
import { clip, inspect, log } from './console.js';
import { decode } from './encoding.js';
import { incomingRequest, Response, take } from './http.js';
import { checkedHead, expose, ignore, limits, native, refuse, STATE, unsupported } from './native.js';
import { awaitNode, close, endTurn, notifyGone, open, takeResolvers, takeTimer, wake } from './pending.js';

let env;
let handlers;
/** The running call: how many promises it awaits, its first exception, and whether its message is acknowledged. */
let call = null;
/** Rejected promises that have no handler so far, with their reasons. */
const unhandled = new Map();

// Frameworks find `env` by this name of the runtime.
expose({ self: globalThis, navigator: { userAgent: 'Cloudflare-Workers' } });

export function configure(head) {
  Object.assign(limits, head.limits);
  env = environment(head.bindings);
}

export function start(script) {
  handlers = script.default;
  if (typeof handlers !== 'object' || handlers === null) {
    native.end('Aborted', 'The script must have an object with its handlers as its default export');
  }
  const has = (name) => typeof handlers[name] === 'function';
  reportUnhandled();
  native.send(JSON.stringify({ Ready: { fetch: has('fetch'), scheduled: has('scheduled'), queue: has('queue') } }), '');
}

/** Returns whether a chunk has moved from or to the client, which renews the CPU time of the call. */
export function receive(head, body) {
  if (head.Call) begin(head.Call[0], head.Call[1] ? null : body);
  else if (head.Reply) reply(takeResolvers(head.Reply[0]), [head.Reply[1], body]);
  else if (head.Rejection) takeResolvers(head.Rejection[0])?.reject(new TypeError(head.Rejection[1]));
  else if (head.Gone) notifyGone(head.Gone);
  else wake();
  return head.Reply !== undefined && (head.Reply[0] === REQUEST_ID || head.Reply[0] === call?.responseId);
}

function reply(asked, result) {
  asked?.resolve(result);
  // A server may respond before it has the whole request.
  if (asked?.written) waitUntil(call, asked.written);
}

/** Runs when there are no microtasks. Returns true if there may be new ones, and false to wait for a frame. */
export function advance() {
  if (!call) return false;
  reportUnhandled();
  if (call.awaitedCount === 0 || call.isBroken) return finish();
  if (endTurn()) return true;
  const timer = takeTimer();
  if (timer) {
    try {
      timer();
    } catch (error) {
      fail(error);
    }
  } else if (!awaitNode()) {
    // The promise may be cached in a global, where it would hold up later calls too.
    native.checkHeap();
    native.end('Aborted', call.exception ?? 'The script awaits a promise that never settles');
  }
  return timer !== undefined;
}

/** Ends the call with an exception of a timer or a microtask. */
export function fail(error) {
  if (!call) throw error;
  record(error);
  call.isBroken = true;
}

export function track(promise, reason, isHandled) {
  if (isHandled) unhandled.delete(promise);
  else unhandled.set(promise, reason);
}

function reportUnhandled() {
  if (unhandled.size === 0) return;
  for (const reason of unhandled.values()) log('error', 'Unhandled rejection:', describe(reason));
  unhandled.clear();
}

function describe(error) {
  // The engine throws `null` when there is no room for an error.
  if (error === null || (error instanceof InternalError && error.message === 'out of memory')) native.end('Memory', '');
  try {
    return clip(inspect(error));
  } catch {
    return 'An exception that cannot be printed';
  }
}

function record(error) {
  const exception = describe(error);
  if (call.exception === undefined && !call.isAcknowledged) call.exception = exception;
  else log('error', 'Uncaught', exception);
}

function finish() {
  const { exception, status } = call;
  // Frameworks turn any exception into a 500, also that of a full heap.
  if (exception !== undefined || status >= 500) native.checkHeap();
  call = null;
  close();
  native.send(exception === undefined ? '"Done"' : '"Threw"', exception ?? '');
  return false;
}

async function waitUntil(owner, promise) {
  owner.awaitedCount++;
  try {
    await promise;
  } catch (error) {
    if (owner === call) record(error);
  }
  owner.awaitedCount--;
}

function noRetry() {
  throw unsupported('noRetry');
}

function begin({ Fetch, Scheduled, Queue }, body) {
  const owner = { awaitedCount: 0, exception: undefined, isAcknowledged: false, isBroken: false, status: 0 };
  call = owner;
  open();
  const context = {
    // A function is the origin of its route, so there is no server to pass a failed request to.
    passThroughOnException: ignore,
    props: {},
    waitUntil(promise) {
      if (owner !== call) throw new Error('The call of this context has ended');
      waitUntil(owner, promise);
    },
  };
  if (Fetch) waitUntil(owner, runFetch(owner, incomingRequest(Fetch, body), context));
  else if (Queue) waitUntil(owner, runQueue(owner, Queue, body, context));
  else waitUntil(owner, runScheduled(Scheduled, context));
}

function invoke(name, event, context) {
  if (typeof handlers[name] !== 'function') throw new TypeError(`The script has no ${name} handler`);
  return handlers[name](event, env, context);
}

async function runFetch(owner, request, context) {
  const response = await invoke('fetch', request, context);
  if (!(response instanceof Response)) throw new TypeError('The fetch handler must return a Response');
  const { status, statusText: reason, headers, encodeBody } = response[STATE];
  if (status < 200 || status > 599) throw new TypeError(`A response with status ${status} cannot be sent`);
  const plain = take(response);
  const { content, body, write } = await outgoing(encodeBody === 'manual' ? plain : encoded(plain, headers));
  // Another call may have resumed this one, through a promise in a global.
  if (owner !== call) return;
  owner.status = status;
  owner.responseId = content.Written?.[0];
  native.send(checkedHead({ Response: [{ status, reason, headers }, content] }, body), body);
  if (write) await write();
}

async function runScheduled({ cron, at_ms }, context) {
  await invoke('scheduled', { type: 'scheduled', cron, scheduledTime: at_ms, noRetry }, context);
}

/** The first of `ack`, `retry` and an exception decides about the message. */
async function runQueue(owner, { queue, id, attempts, at_ms }, json, context) {
  const ack = () => {
    owner.isAcknowledged = owner.exception === undefined;
  };
  const retry = (options) => {
    refuse(options, ['delaySeconds'], 'retry');
    if (!owner.isAcknowledged) owner.exception ??= 'The script asked to retry the message';
  };
  const message = { id, attempts, timestamp: new Date(at_ms), body: JSON.parse(decode(json)), ack, retry };
  await invoke('queue', { queue, messages: [message], ackAll: ack, retryAll: retry }, context);
}
