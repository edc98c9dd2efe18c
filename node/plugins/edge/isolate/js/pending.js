// Timers, host calls and the channels of streams. They belong to the running call, and are dropped when it ends.

import { log } from './console.js';
import { checkedHead, expose, limits, native } from './native.js';

/** Longest delay of a timer, as in browsers. */
const DELAY_MS_MAX = 2 ** 31 - 1;

const now = performance.now.bind(performance);

/** Ids are not reused, so a late reply finds no host call. */
let lastId = 0;
let isOpen = false;
let callCount = 0;
let hostCallCount = 0;
/** Only timers that were due at the last wake-up run, so that timers cannot starve replies. */
let wokeAt = 0;
const timers = new Map();
const inFlight = new Map();
const queued = [];
/** By the id of a stream: the resolvers of its read or write, and the callback for when its reader has gone. */
const transfers = new Map();
const goneCallbacks = new Map();
let turn = null;

export function open() {
  isOpen = true;
  callCount++;
  hostCallCount = 0;
}

export function close() {
  isOpen = false;
  if (timers.size > 0) timers.clear();
  if (transfers.size > 0) transfers.clear();
  if (goneCallbacks.size > 0) goneCallbacks.clear();
  turn = null;
  if (inFlight.size === 0) return;
  const count = [...inFlight.values(), ...queued].filter((call) => !call.signal?.aborted).length;
  if (count > 0) log('warn', `Pending operations cancelled: ${count}. Await them, or pass them to ctx.waitUntil().`);
  inFlight.clear();
  queued.length = 0;
}

function checkOpen() {
  if (!isOpen) throw new Error('Timers and I/O are only available within a handler, not at the top level');
}

/** Sends a host call. Resolves to the head and the body of its reply. */
export function callHost(call, body = '', { signal, content = 'Whole', write } = {}) {
  return new Promise((resolve, reject) => {
    checkOpen();
    signal?.throwIfAborted();
    if (++hostCallCount > limits.hostCalls) throw new RangeError(`More than ${limits.hostCalls} subrequests`);
    const id = ++lastId;
    queued.push({ id, head: checkedHead({ Host: [id, call, content] }, body), body, write, resolve, reject, signal });
    signal?.addEventListener('abort', () => reject(signal.reason));
    sendQueued();
  });
}

function sendQueued() {
  while (queued.length > 0 && inFlight.size < limits.hostCallsInFlight) {
    const { id, head, body, ...call } = queued.shift();
    if (call.signal?.aborted) continue;
    native.send(head, body);
    inFlight.set(id, call);
    call.written = call.write?.(call.signal).catch(call.reject);
  }
}

/** Returns the operations on a stream between the node and the running call. */
export function channel(id = ++lastId) {
  const owner = callCount;
  const isOwn = () => isOpen && owner === callCount;
  const tell = (verb, body = '') => {
    if (!isOwn()) throw new Error('The body belongs to a call that has ended');
    native.send(`{"${verb}":${id}}`, body);
  };
  const ask = (verb, body) =>
    new Promise((resolve, reject) => {
      tell(verb, body);
      transfers.set(id, { resolve: (reply) => resolve(reply[1]), reject });
    });
  const cancel = () => {
    if (!isOwn()) return;
    transfers.delete(id);
    tell('Cancel');
  };
  return { id, ask, tell, cancel, isOpen: isOwn, whenGone: (callback) => goneCallbacks.set(id, callback) };
}

export const notifyGone = (id) => goneCallbacks.get(id)?.();

/** Resolves when there are no more microtasks. */
export function endOfTurn() {
  turn ??= Promise.withResolvers();
  return turn.promise;
}

/** Returns whether anything has waited for the end of the turn. */
export function endTurn() {
  if (!turn) return false;
  turn.resolve();
  turn = null;
  return true;
}

/** Removes a host call, read or write that has got its reply, and returns its resolvers. */
export function takeResolvers(id) {
  const transfer = transfers.get(id);
  if (transfers.delete(id)) return transfer;
  const call = inFlight.get(id);
  inFlight.delete(id);
  sendQueued();
  return call;
}

export function wake() {
  wokeAt = now();
}

function firstTimer() {
  let first;
  for (const timer of timers.values()) if (!first || timer.at < first.at) first = timer;
  return first;
}

/** Returns the callback of the next timer that is due, if any. */
export function takeTimer() {
  const timer = firstTimer();
  if (!timer || timer.at > wokeAt) return undefined;
  if (timer.repeats) timer.at = now() + timer.delay;
  else timers.delete(timer.id);
  return timer.run;
}

/** Asks for a wake-up for the next timer. Returns whether the node will send anything. */
export function awaitNode() {
  const timer = firstTimer();
  if (timer) native.send(`{"Alarm":${Math.max(0, Math.ceil(timer.at - now()))}}`, '');
  return timer !== undefined || inFlight.size > 0 || transfers.size > 0;
}

function addTimer(callback, wanted, values, { repeats }) {
  checkOpen();
  if (typeof callback !== 'function') throw new TypeError('The callback of a timer must be a function');
  const delay = Math.min(Math.max(Number(wanted) || 0, 0), DELAY_MS_MAX);
  const id = ++lastId;
  timers.set(id, { id, at: now() + delay, delay, repeats, run: () => callback(...values) });
  return id;
}

export const setTimeout = (callback, delay, ...values) => addTimer(callback, delay, values, { repeats: false });
const setInterval = (callback, delay, ...values) => addTimer(callback, delay, values, { repeats: true });

function clearTimeout(id) {
  timers.delete(Number(id));
}

const wait = (delay, options) =>
  new Promise((resolve, reject) => {
    options?.signal?.throwIfAborted();
    options?.signal?.addEventListener('abort', () => reject(options.signal.reason));
    setTimeout(resolve, delay);
  });

expose({ clearInterval: clearTimeout, clearTimeout, scheduler: { wait }, setInterval, setTimeout });
