// `HTMLRewriter`. The parser cannot wait for an asynchronous handler, so each chunk goes through two parsers: the first
// lists its tokens, the handlers run and their edits are noted, and the second applies those.

import { view } from './encoding.js';
import { Response } from './http.js';
import { native, STATE, tag, text, unsupported } from './native.js';
import { ReadableStream } from './streams.js';

/** Most input of one step. Bounds the tokens that exist at once. */
const STEP_BYTES_MAX = 16 << 10;

function state(token) {
  if (!token[STATE].edits) throw new TypeError('A token is valid only while its handler runs');
  return token[STATE];
}

function edit(token, method, content = '', detail = '') {
  state(token).edits.push([method, text(content), text(detail)]);
  if (['remove', 'removeAndKeepContent', 'replace'].includes(method)) token[STATE].isRemoved = true;
  return token;
}

/** Returns a class of tokens with these editing methods, and with properties that show fields of the state. */
function tokenClass(methods, readable, writable = {}) {
  class Token {
    constructor(data) {
      this[STATE] = { ...data, isRemoved: false };
    }
  }
  for (const method of methods) {
    Token.prototype[method] = function (content, options) {
      if (content instanceof ReadableStream || content instanceof Response) throw unsupported(`A stream in ${method}`);
      return edit(this, method, `${content}`, options?.html ? 'html' : 'text');
    };
  }
  for (const [name, field] of Object.entries({ ...readable, ...writable })) {
    function get() {
      return state(this)[field];
    }
    function set(value) {
      edit(this, field, value)[STATE][field] = field === 'name' ? lower(value) : text(value);
    }
    Object.defineProperty(Token.prototype, name, { get, set: name in writable ? set : undefined });
  }
  return Token;
}

const lower = (name) => text(name).replace(/[A-Z]/g, (it) => it.toLowerCase());
const AROUND = ['after', 'before', 'remove', 'replace'];
const WITHIN = ['append', 'prepend', 'removeAndKeepContent', 'setInnerContent'];

const Tag = tokenClass(
  [...AROUND, ...WITHIN],
  { namespaceURI: 'namespace', removed: 'isRemoved' },
  { tagName: 'name' },
);

class Element extends Tag {
  get attributes() {
    return state(this)
      .attributes.map((pair) => [...pair])
      .values();
  }

  #find(name) {
    return state(this).attributes.find((pair) => pair[0] === lower(name));
  }

  getAttribute(name) {
    return this.#find(name)?.[1] ?? null;
  }

  hasAttribute(name) {
    return this.#find(name) !== undefined;
  }

  setAttribute(name, value) {
    if (!this.#find(name)) this[STATE].attributes.push([lower(name)]);
    this.#find(name)[1] = text(value);
    return edit(this, 'setAttribute', name, text(value));
  }

  removeAttribute(name) {
    this[STATE].attributes = state(this).attributes.filter((pair) => pair[0] !== lower(name));
    return edit(this, 'removeAttribute', name);
  }

  onEndTag(handler) {
    const { id, endHandlers } = state(this);
    if (id === null) throw new TypeError('The element has no end tag');
    endHandlers.set(id, handler);
  }
}

const TOKENS = {
  comments: tokenClass(AROUND, { removed: 'isRemoved' }, { text: 'text' }),
  doctype: tokenClass([], { name: 'name', publicId: 'publicId', systemId: 'systemId' }),
  element: Element,
  end: tokenClass(['append']),
  endTag: tokenClass(AROUND, {}, { name: 'name' }),
  text: tokenClass(AROUND, { lastInTextNode: 'isLast', removed: 'isRemoved', text: 'text' }),
};

function transformer(rules, charset) {
  const scopes = rules.map(({ selector, kind }) => [selector, kind]);
  const [scan, apply] = [native.rewriter(scopes, charset), native.rewriter(scopes, charset)];
  const endHandlers = new Map();
  async function step(chunk, controller) {
    const edits = [];
    let token;
    for (const [rule, data] of scan(chunk, [])[0]) {
      const { kind, handle } =
        'closes' in data ? { kind: 'endTag', handle: endHandlers.get(data.closes) } : rules[rule];
      endHandlers.delete(data.closes);
      edits.push([]);
      if (!handle) continue;
      // A later handler of the same token sees the edits of the earlier ones.
      const isSame = 'at' in data && data.at === token?.[STATE].at && data.isLast === token[STATE].isLast;
      if (!isSame) token = new TOKENS[kind](data);
      Object.assign(token[STATE], { edits: edits.at(-1), endHandlers });
      const result = handle(token);
      if (result?.then) await result;
      token[STATE].edits = null;
    }
    const output = apply(chunk, edits)[1];
    if (output.length > 0) controller.enqueue(output);
  }
  return {
    async transform(chunk, controller) {
      for (let rest = view(chunk).slice(); rest.length > 0; rest = rest.subarray(STEP_BYTES_MAX)) {
        await step(rest.subarray(0, STEP_BYTES_MAX), controller);
      }
    },
    flush: (controller) => step(undefined, controller),
  };
}

export class HTMLRewriter {
  #rules = [];

  on(selector, handlers) {
    native.checkSelector(text(selector));
    return this.#add(text(selector), handlers, ['element', 'comments', 'text']);
  }

  onDocument(handlers) {
    return this.#add(null, handlers, ['doctype', 'comments', 'text', 'end']);
  }

  #add(selector, handlers, kinds) {
    for (const kind of kinds) {
      if (handlers[kind] !== undefined) this.#rules.push({ selector, kind, handle: handlers[kind].bind(handlers) });
    }
    return this;
  }

  transform(response) {
    if (!(response instanceof Response)) throw new TypeError('Expected a Response');
    const charset = /;\s*charset="?([^\s";]+)/i.exec(response.headers.get('content-type'))?.[1] ?? 'utf-8';
    const body = response.body?.pipeThrough(new TransformStream(transformer([...this.#rules], charset)));
    const rewritten = new Response(body, response);
    if (body) rewritten.headers.delete('content-length');
    return rewritten;
  }
}

tag({ HTMLRewriter });
