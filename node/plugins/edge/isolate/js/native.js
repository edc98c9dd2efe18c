// The functions of the worker process, and what all modules need to talk to the node.

export const native = globalThis.native;
delete globalThis.native;

/** The constants of `limits.rs`, which arrive with the script. */
export const limits = {};

/** Key of the state of an object that other modules of the runtime use. */
export const STATE = Symbol('state');

/** Converts a value to a string without lone surrogates. */
export const text = (value) => `${value}`.toWellFormed();

export const ignore = () => {};

export const unsupported = (what) => new TypeError(`${what} is not supported`);

/** Returns a function or constructor that throws with the name of what it stands for. */
export function missing(name) {
  return function refusal() {
    throw unsupported(name);
  };
}

/** Throws if one of these options is given. */
export function refuse(options, names, where) {
  for (const name of names) if (options?.[name] != null) throw unsupported(`The option "${name}" of ${where}`);
}

/** Defines globals as the platform does: writable, and not enumerable. */
export function expose(globals) {
  for (const [name, value] of Object.entries(globals)) {
    Object.defineProperty(globalThis, name, { value, writable: true, configurable: true });
    if (/^[A-Z]/.test(name)) tag({ [name]: value });
  }
}

/** Gives classes the names that `Object.prototype.toString` prints. */
export function tag(classes, prefix = '') {
  for (const [name, { prototype }] of Object.entries(classes)) {
    Object.defineProperty(prototype, Symbol.toStringTag, { value: prefix + name, writable: true });
  }
}

/** Throws if a string or `Uint8Array` is too long. A UTF-16 code unit takes at most three bytes. */
export function checkSize(data, bytesMax, what) {
  if (data.length * 3 <= bytesMax) return;
  const bytes = typeof data === 'string' && data.length <= bytesMax ? native.encode(data) : data;
  if (bytes.length > bytesMax) throw new RangeError(`${what} is larger than ${bytesMax} bytes`);
}

/** Returns the JSON of a frame's head. Throws if the node would refuse the frame. */
export function checkedHead(head, body) {
  const json = JSON.stringify(head);
  checkSize(json, limits.headBytes, 'The header section');
  checkSize(body, limits.bodyBytes, 'The body');
  return json;
}
