// The properties of `env`: Workers KV namespaces and Queues producers.

import { decode, isBinary, view } from './encoding.js';
import { checkSize, limits, native, text, unsupported } from './native.js';
import { callHost } from './pending.js';
import { collect, ReadableStream, streamOf } from './streams.js';

const READERS = {
  __proto__: null,
  arrayBuffer: (bytes) => bytes.buffer,
  json: (bytes) => JSON.parse(decode(bytes)),
  stream: streamOf,
  text: native.decode,
};

function integer(value, name, least, most = Number.MAX_SAFE_INTEGER) {
  const number = Math.floor(value);
  if (!(number >= least && number <= most)) throw new RangeError(`${name} must be from ${least} to ${most}`);
  return number;
}

function checkedKey(name) {
  if (Array.isArray(name)) throw unsupported('A list of keys');
  const key = text(name);
  if (key === '') throw new TypeError('The key is empty');
  checkSize(key, limits.keyBytes, 'The key');
  return key;
}

function ttlSeconds(options) {
  if (options?.expirationTtl != null) return integer(options.expirationTtl, 'expirationTtl', 1);
  if (options?.expiration == null) return null;
  const now = Math.floor(Date.now() / 1000);
  return integer(options.expiration, 'expiration', now + 1) - now;
}

function contentOf(value) {
  if (typeof value === 'string') return text(value);
  if (isBinary(value)) return view(value).slice();
  if (value instanceof ReadableStream) return collect(value);
  throw new TypeError('The value must be a string, an ArrayBuffer, a view of one, or a ReadableStream');
}

function metadataOf(options) {
  const json = options?.metadata == null ? null : JSON.stringify(options.metadata);
  if (json) checkSize(json, limits.metadataBytes, 'The metadata');
  return json;
}

/** Reads a key, or a list of keys into a map. Every read is current, which any `cacheTtl` allows. */
async function read(binding, name, options, shape) {
  const type = (typeof options === 'string' ? options : options?.type) ?? 'text';
  if (!READERS[type]) throw unsupported(`The type "${type}"`);
  const one = async (key) => {
    const [found, bytes] = await callHost({ Get: { binding, key: checkedKey(key) } });
    return found && shape(READERS[type](bytes), found[0]);
  };
  if (!Array.isArray(name)) return (await one(name)) ?? shape(null, null);
  return new Map(await Promise.all(name.map(async (key) => [key, await one(key)])));
}

const listed = ({ name, expiration, metadata }) => ({
  name,
  ...(expiration && { expiration }),
  ...(metadata && { metadata: JSON.parse(metadata) }),
});

const store = (binding) => ({
  get: (name, options) => read(binding, name, options, (value) => value),

  getWithMetadata: (name, options) =>
    read(binding, name, options, (value, json) => ({ value, metadata: JSON.parse(json), cacheStatus: null })),

  async put(name, value, options) {
    const call = {
      Put: { binding, key: checkedKey(name), metadata: metadataOf(options), ttl_seconds: ttlSeconds(options) },
    };
    const content = contentOf(value);
    await callHost(call, content instanceof Promise ? await content : content);
  },

  async delete(name) {
    await callHost({ Delete: { binding, key: checkedKey(name) } });
  },

  async list(options) {
    const prefix = text(options?.prefix ?? '');
    checkSize(prefix, limits.keyBytes, 'The prefix');
    const limit = integer(options?.limit ?? limits.listKeys, 'limit', 1, limits.listKeys);
    const call = { List: { binding, prefix, cursor: options?.cursor ? text(options.cursor) : null, limit } };
    const [[found, cursor]] = await callHost(call);
    const keys = found.map(listed);
    return cursor === null ? { keys, list_complete: true } : { keys, list_complete: false, cursor };
  },
});

/** Returns the host call and the body that send a message. */
function message(binding, body, { contentType = 'json', delaySeconds = 0 }) {
  if (contentType !== 'json' && contentType !== 'text') throw unsupported(`The content type "${contentType}"`);
  if (contentType === 'text' && typeof body !== 'string') throw new TypeError('The message must be a string');
  const json = isBinary(body) ? undefined : JSON.stringify(body);
  if (json === undefined) throw new TypeError('The message cannot be written as JSON');
  return [{ Send: { binding, delay_seconds: integer(delaySeconds, 'delaySeconds', 0) } }, json];
}

const queue = (binding) => ({
  async send(body, options) {
    await callHost(...message(binding, body, options ?? {}));
  },

  /** Checks all messages, and then sends them in order. A failure leaves the earlier ones sent. */
  async sendBatch(batch, options) {
    const messages = Array.from(batch, ({ body, contentType, delaySeconds = options?.delaySeconds }) =>
      message(binding, body, { contentType, delaySeconds }),
    );
    for (const [call, json] of messages) await callHost(call, json);
  },
});

export function environment(bindings) {
  const value = (name, binding) => binding.Text ?? (binding === 'Store' ? store(name) : queue(name));
  return Object.fromEntries(bindings.map(([name, binding]) => [name, value(name, binding)]));
}
