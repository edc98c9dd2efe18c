// Blobs, files and forms, with the multipart encoding.

import { concat, decode, encode, isBinary, view } from './encoding.js';
import { expose, native, STATE, text, unsupported } from './native.js';
import { streamOf } from './streams.js';
import { Pairs, removePairs, setPair } from './url.js';

function bytesOf(part) {
  if (part instanceof Blob) return part[STATE];
  return isBinary(part) ? view(part) : encode(part);
}

export class Blob {
  constructor(parts = [], options = {}) {
    if (typeof parts !== 'object') throw new TypeError('The parts of a Blob must be a list');
    if (options?.endings === 'native') throw unsupported('The option "endings" of Blob');
    this[STATE] = concat([...parts].map(bytesOf));
    this.size = this[STATE].length;
    const type = `${options?.type ?? ''}`;
    this.type = /^[ -~]*$/.test(type) ? type.toLowerCase() : '';
  }

  slice(start, end, type) {
    return new Blob([this[STATE].subarray(start, end)], { type });
  }

  stream() {
    return streamOf(this[STATE].slice());
  }

  async arrayBuffer() {
    return this[STATE].slice().buffer;
  }

  async bytes() {
    return this[STATE].slice();
  }

  async text() {
    return decode(this[STATE]);
  }
}

export class File extends Blob {
  constructor(parts, name, options = {}) {
    super(parts, options);
    this.name = text(name);
    this.lastModified = Number(options?.lastModified ?? Date.now());
  }
}

function entry(name, value, filename) {
  if (!(value instanceof Blob)) return [text(name), text(value)];
  if (value instanceof File && filename === undefined) return [text(name), value];
  return [text(name), new File([value], filename ?? 'blob', value)];
}

export class FormData extends Pairs {
  append(name, value, filename) {
    this[STATE].push(entry(name, value, filename));
  }

  set(name, value, filename) {
    setPair(this[STATE], entry(name, value, filename));
  }

  delete(name) {
    removePairs(this[STATE], (pair) => pair[0] === text(name));
  }
}

const withCrlf = (string) => string.replace(/\r\n?|\n/g, '\r\n');
const quote = (name) => `"${name.replace(/["\r\n]/g, encodeURIComponent)}"`;

/** Returns the bytes and the content type of a form. */
export function encodeForm(form) {
  const boundary = `form-${native.random(16).toHex()}`;
  const parts = [];
  for (const [name, value] of form) {
    parts.push(`--${boundary}\r\nContent-Disposition: form-data; name=${quote(withCrlf(name))}`);
    if (typeof value === 'string') {
      parts.push(`\r\n\r\n${withCrlf(value)}\r\n`);
    } else {
      const type = value.type || 'application/octet-stream';
      parts.push(`; filename=${quote(value.name)}\r\nContent-Type: ${type}\r\n\r\n`, value, '\r\n');
    }
  }
  parts.push(`--${boundary}--\r\n`);
  return [concat(parts.map(bytesOf)), `multipart/form-data; boundary=${boundary}`];
}

/** Returns the parameters of a header value, by their names in lower case. */
function parameters(header) {
  const found = header.matchAll(/;\s*([^\s=;]+)\s*=\s*(?:"([^"]*)"|([^\s;]*))/g);
  return new Map(found.map(([, name, quoted, plain]) => [name.toLowerCase(), quoted ?? plain]));
}

const malformed = () => new TypeError('The multipart body is malformed');

/** Returns the offset of the next `needle`. Throws if there is none. */
function find(bytes, needle, from) {
  for (let at = bytes.indexOf(needle[0], from); at >= 0; at = bytes.indexOf(needle[0], at + 1)) {
    let length = 1;
    while (length < needle.length && bytes[at + length] === needle[length]) length++;
    if (length === needle.length) return at;
  }
  throw malformed();
}

function decodePart(part) {
  const headEnd = find(part, encode('\r\n\r\n'), 0);
  const head = native.decode(part.subarray(0, headEnd));
  const content = part.subarray(headEnd + 4);
  const disposition = parameters(/^content-disposition:(.*)/im.exec(head)?.[1] ?? '');
  const unquote = (key) => disposition.get(key)?.replace(/%22|%0D|%0A/g, decodeURIComponent);
  const [name, filename] = [unquote('name'), unquote('filename')];
  if (name === undefined) throw malformed();
  if (filename === undefined) return [name, native.decode(content)];
  const type = /^content-type:(.*)/im.exec(head)?.[1].trim() ?? 'text/plain';
  return [name, new File([content], filename, { type })];
}

function decodeMultipart(body, boundary) {
  if (!boundary) throw malformed();
  // With a line break in front, the first delimiter looks like the others.
  const bytes = concat([encode('\r\n'), body]);
  const delimiter = encode(`\r\n--${boundary}`);
  const entries = [];
  let start = find(bytes, delimiter, 0) + delimiter.length;
  while (native.decode(bytes.subarray(start, start + 2)) !== '--') {
    const end = find(bytes, delimiter, start);
    entries.push(decodePart(bytes.subarray(start, end)));
    start = end + delimiter.length;
  }
  return entries;
}

export function decodeForm(bytes, type) {
  const form = new FormData();
  if (/^application\/x-www-form-urlencoded\s*(;|$)/i.test(type)) form[STATE] = native.parseQuery(bytes);
  else if (/^multipart\/form-data\s*;/i.test(type))
    form[STATE] = decodeMultipart(bytes, parameters(type).get('boundary'));
  else throw new TypeError(`The content type "${type}" is not that of a form`);
  return form;
}

expose({ Blob, File, FormData });
