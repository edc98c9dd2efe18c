// Message channels within one process. As on workerd, a message arrives in a microtask, so none is lost when a call ends.

import { Event, EventTarget } from './events.js';
import { STATE, tag, unsupported } from './native.js';

export class MessageEvent extends Event {
  constructor(type, options) {
    super(type, options);
    const { data = null, lastEventId = '', origin = '', ports = [], source = null } = options ?? {};
    Object.assign(this, { data, lastEventId, origin, ports, source });
  }
}

export class MessagePort extends EventTarget {
  /** The other port, until either is closed. */
  [STATE] = null;
  #handler = null;
  #started = Promise.withResolvers();

  constructor() {
    super();
    this.addEventListener('message', (event) => this.#handler?.(event));
  }

  get onmessage() {
    return this.#handler;
  }

  set onmessage(handler) {
    this.#handler = handler;
    if (handler) this.start();
  }

  start() {
    this.#started.resolve();
  }

  postMessage(message, options) {
    if ((options?.transfer ?? options)?.length > 0) throw unsupported('The option "transfer" of postMessage');
    const [other, event] = [this[STATE], new MessageEvent('message')];
    event.data = structuredClone(message);
    other?.#started.promise.then(() => other.dispatchEvent(event));
  }

  close() {
    const other = this[STATE];
    if (!other) return;
    this[STATE] = null;
    other.close();
    this.dispatchEvent(new Event('close'));
  }
}

export class MessageChannel {
  port1 = new MessagePort();
  port2 = new MessagePort();

  constructor() {
    [this.port1[STATE], this.port2[STATE]] = [this.port2, this.port1];
  }
}

tag({ MessageChannel, MessageEvent, MessagePort });
