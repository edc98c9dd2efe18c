// Keeps the texts of users from changing what is around them: by direction marks, or by stacked accents.
import { type ComponentChildren, options } from 'preact';

// Four marks on a letter are enough for Hebrew with cantillation and for Tibetan.
const STACK = /((?:[\p{Mn}\p{Me}]\p{Cf}*){4})[\p{Mn}\p{Me}][\p{M}\p{Cf}]*/gu;
// Some of these end a paragraph for the bidirectional algorithm (UAX #9), and every isolate with it.
const SEPARATOR = /[^\P{Cc}\n\t]|\u2029/gu;
const RIGHT_TO_LEFT =
  /[\p{Bidi_Control}\u0590-\u08FF\uFB1D-\uFDFF\uFE70-\uFEFC\u{10800}-\u{10FFF}\u{1E800}-\u{1EFFF}]/u;
const [OPEN_ISOLATE, CLOSE_ISOLATE] = ['\u2068', '\u2069'];

/** A text without stacks of accents, which closes the isolates that it opens and no others. */
export function contained(text: string) {
  let depth = 0;
  const balanced = text.replace(/[\u2066-\u2069]/g, (it) => {
    if (it === CLOSE_ISOLATE && depth === 0) return '';
    depth += it === CLOSE_ISOLATE ? -1 : 1;
    return it;
  });
  return balanced.replace(STACK, '$1').replace(SEPARATOR, ' ') + CLOSE_ISOLATE.repeat(depth);
}

/** A user's text for use within a string, such as a name in a sentence. It does what `<bdi>` does in markup. */
export function isolated(text: string) {
  const line = contained(text).replaceAll('\n', ' ');
  return RIGHT_TO_LEFT.test(line) ? OPEN_ISOLATE + line + CLOSE_ISOLATE : line;
}

const containedChildren = (children: ComponentChildren): ComponentChildren => {
  if (Array.isArray(children)) return children.map(containedChildren);
  return typeof children === 'string' ? contained(children) : children;
};

/** Applies `contained` to the text of every `<bdi>` and of every element with `dir`. Fields keep their values. */
export function containUserTexts() {
  const next = options.vnode;
  options.vnode = (node) => {
    const { type, props } = node;
    if (type === 'bdi' || (typeof type === 'string' && 'dir' in props && type !== 'textarea')) {
      props.children = containedChildren(props.children);
    }
    next?.(node);
  };
}
