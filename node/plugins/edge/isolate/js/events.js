// Events without a tree to propagate in, and abort signals.

import { log } from './console.js';
import { expose, STATE } from './native.js';
import { setTimeout } from './pending.js';

export class Event {
  [STATE] = { isStopped: false };
  defaultPrevented = false;
  target = null;

  constructor(type, options = {}) {
    this.type = `${type}`;
    this.cancelable = Boolean(options?.cancelable);
  }

  preventDefault() {
    this.defaultPrevented = this.cancelable;
  }

  stopImmediatePropagation() {
    this[STATE].isStopped = true;
  }
}

class CustomEvent extends Event {
  constructor(type, options) {
    super(type, options);
    this.detail = options?.detail ?? null;
  }
}

export class EventTarget {
  #listeners = [];

  addEventListener(type, callback, options) {
    if (!callback || options?.signal?.aborted) return;
    if (this.#listeners.some((it) => it.type === type && it.callback === callback)) return;
    this.#listeners.push({ type, callback, once: options?.once });
    options?.signal?.addEventListener('abort', () => this.removeEventListener(type, callback));
  }

  removeEventListener(type, callback) {
    this.#listeners = this.#listeners.filter((it) => it.type !== type || it.callback !== callback);
  }

  dispatchEvent(event) {
    event.target = this;
    event.currentTarget = this;
    for (const listener of this.#listeners.filter((it) => it.type === event.type)) {
      if (event[STATE].isStopped || !this.#listeners.includes(listener)) continue;
      const { callback, once } = listener;
      if (once) this.removeEventListener(event.type, callback);
      try {
        if (typeof callback === 'function') callback.call(this, event);
        else callback.handleEvent(event);
      } catch (error) {
        log('error', 'Uncaught', error);
      }
    }
    return !event.defaultPrevented;
  }
}

function abort(signal, reason = new DOMException('This operation was aborted', 'AbortError')) {
  if (signal.aborted) return;
  signal.aborted = true;
  signal.reason = reason;
  signal.dispatchEvent(new Event('abort'));
}

export class AbortSignal extends EventTarget {
  aborted = false;
  reason = undefined;
  onabort = null;

  constructor() {
    super();
    this.addEventListener('abort', (event) => this.onabort?.(event));
  }

  static abort(reason) {
    const signal = new AbortSignal();
    abort(signal, reason);
    return signal;
  }

  static timeout(delay) {
    const signal = new AbortSignal();
    setTimeout(() => abort(signal, new DOMException('The operation timed out', 'TimeoutError')), delay);
    return signal;
  }

  static any(sources) {
    const signal = new AbortSignal();
    for (const source of sources) {
      if (source.aborted) abort(signal, source.reason);
      else source.addEventListener('abort', () => abort(signal, source.reason));
    }
    return signal;
  }

  throwIfAborted() {
    if (this.aborted) throw this.reason;
  }
}

export class AbortController {
  signal = new AbortSignal();

  abort(reason) {
    abort(this.signal, reason);
  }
}

expose({ AbortController, AbortSignal, CustomEvent, Event, EventTarget });
