// The console, whose lines go to the log of the running call, and the stacks of errors.

import { expose, limits, native, text, unsupported } from './native.js';

/** Levels of nesting, and items of one collection, that are printed. */
const DEPTH_MAX = 4;
const ITEMS_MAX = 100;

// As in V8, a stack begins with the name and the message of its error. The engine records only the frames.
const titled = (error, stack) =>
  /^( {4}at |$)/.test(stack) ? `${Error.prototype.toString.call(error)}\n${stack}`.trimEnd() : stack;
const frames = Object.getOwnPropertyDescriptor(Error.prototype, 'stack').get;
Object.defineProperty(Error.prototype, 'stack', {
  get() {
    return titled(this, frames.call(this));
  },
});
const capture = Error.captureStackTrace;
Error.captureStackTrace = function captureStackTrace(error, above = captureStackTrace) {
  capture(error, above);
  error.stack = titled(error, error.stack);
};

/** Formats any value. An error comes with its stack and cause. */
export function inspect(value, depth = 0) {
  if (typeof value === 'string') return depth === 0 ? value : JSON.stringify(value);
  if (typeof value === 'function') return `[Function ${value.name}]`;
  if (typeof value !== 'object' || value === null) return String(value);
  if (depth > DEPTH_MAX) return '[...]';
  const inner = (item) => inspect(item, depth + 1);
  if (value instanceof Error) {
    const cause = value.cause === undefined ? '' : `\nCaused by: ${inner(value.cause)}`;
    const stack = `${value.stack ?? ''}`;
    return (stack.startsWith(value) ? stack : `${value}\n${stack}`).trimEnd() + cause;
  }
  if (value instanceof RegExp) return String(value);
  if (typeof value.toJSON === 'function') return inner(value.toJSON());
  const list = (iterable, format) => {
    const items = iterable[Symbol.iterator]()
      .take(ITEMS_MAX + 1)
      .toArray();
    return items.map((item, index) => (index < ITEMS_MAX ? format(item) : '...')).join(', ');
  };
  const tag = value[Symbol.toStringTag] ? `${value[Symbol.toStringTag]} ` : '';
  // Iterating over anything else, such as a generator, could consume it.
  if (Array.isArray(value) || (value.entries && value[Symbol.iterator])) return `${tag}[${list(value, inner)}]`;
  return `${tag}{${list(Object.entries(value), ([key, item]) => `${key}: ${inner(item)}`)}}`;
}

/** Cuts a text to a length that a frame can carry. */
export const clip = (string) => text(string.slice(0, limits.textBytes));

function format(values) {
  if (typeof values[0] === 'string' && values.length > 1) {
    values[0] = values[0].replace(/%[sdifoOjc%]/g, (directive) => {
      if (directive === '%%') return '%';
      if (values.length === 1) return directive;
      const [value] = values.splice(1, 1);
      if (directive === '%c') return '';
      if (directive === '%i') return Number.parseInt(value, 10);
      return directive === '%d' || directive === '%f' ? Number(value) : inspect(value);
    });
  }
  return values.map((value) => inspect(value)).join(' ');
}

export const log = (level, ...values) => native.send(`{"Log":"${level}"}`, clip(format(values)));

const console = {
  assert: (holds, ...values) => (holds ? undefined : log('error', 'Assertion failed', ...values)),
  trace: (...values) => log('debug', `${format(values)}\n${frames.call(new Error())}`),
};
for (const level of ['debug', 'error', 'info', 'log', 'warn']) console[level] = log.bind(null, level);
for (const name of ['dir', 'table']) console[name] = console.log;
for (const name of ['count', 'group', 'groupCollapsed', 'groupEnd', 'time', 'timeEnd', 'timeLog']) {
  console[name] = () => {
    throw unsupported(`console.${name}`);
  };
}

expose({ console });
