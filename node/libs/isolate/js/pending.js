// Timers and host calls. They belong to the running call, and are dropped when it ends.

import { log } from './console.js';
import { checkedHead, expose, limits, native } from './native.js';

/** Longest delay of a timer, as in browsers. */
const DELAY_MS_MAX = 2 ** 31 - 1;

const now = performance.now.bind(performance);

/** Ids are not reused, so a late reply finds no host call. */
let lastId = 0;
let isOpen = false;
let hostCallCount = 0;
/** Only timers that were due at the last wake-up run, so that timers cannot starve replies. */
let wokeAt = 0;
const timers = new Map();
const inFlight = new Map();
const queued = [];

export function open() {
  isOpen = true;
  hostCallCount = 0;
}

export function close() {
  isOpen = false;
  if (timers.size > 0) timers.clear();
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
export function callHost(call, body = '', signal = undefined) {
  return new Promise((resolve, reject) => {
    checkOpen();
    signal?.throwIfAborted();
    if (++hostCallCount > limits.hostCalls) throw new RangeError(`More than ${limits.hostCalls} subrequests`);
    const id = ++lastId;
    queued.push({ id, head: checkedHead({ Host: [id, call] }, body), body, resolve, reject, signal });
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
  }
}

/** Removes a host call that has got its reply, and returns its resolvers. */
export function takeHostCall(id) {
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
  return timer !== undefined || inFlight.size > 0;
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

expose({ clearInterval: clearTimeout, clearTimeout, setInterval, setTimeout });
