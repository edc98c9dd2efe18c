// Brotli without a codec: recognises a stream by its headers, and writes uncompressed meta-blocks. Source: RFC 7932, 9.
// The crate `brotli` is not used: every build would compile its 30,000 lines of code and 200,000 of tables to save about
// a hundred here, since the rules that tell a plain body from an encoded one would stay.

import { concat, TextDecoder, view } from './encoding.js';

const BLOCK_BYTES_MAX = 1 << 16;
/** A stream that begins with this many bytes of text is plain. */
const TEXT_BYTES_MIN = 32;
const LENGTH_ORDER = [1, 2, 3, 4, 0, 5, 17, 6, 16, 7, 8, 9, 10, 11, 12, 13, 14, 15];
const COUNT_BITS = [2, 2, 2, 2, 3, 3, 3, 3, 4, 4, 4, 4, 5, 5, 5, 5, 6, 6, 7, 8, 9, 10, 11, 12, 13, 24];
const [INVALID, TRUNCATED] = [Symbol(), Symbol()];

/** Returns a stream that frames bytes as Brotli. An empty metadata block aligns the first header to a byte. */
export const encoder = () =>
  new TransformStream({
    start: (queue) => queue.enqueue(Uint8Array.of(0x0c)),
    transform(chunk, queue) {
      const bytes = view(chunk);
      for (let at = 0; at < bytes.length; at += BLOCK_BYTES_MAX) {
        const block = bytes.subarray(at, at + BLOCK_BYTES_MAX);
        const header = ((block.length - 1) << 3) | (1 << 19);
        queue.enqueue(concat([Uint8Array.of(header, header >> 8, header >> 16), block]));
      }
    },
    flush: (queue) => queue.enqueue(Uint8Array.of(3)),
  });

/** Returns whether a body that begins with these bytes is Brotli, or undefined if that takes more of them. */
export function isEncoded(start, isWhole) {
  const verdict = parse(start, isWhole);
  if (verdict === false || !isText(start, isWhole)) return verdict;
  // A line of text, such as a server-sent event, must not wait for the next.
  const isLine = start.at(-1) === 10 && start.length >= 6;
  return isWhole || isLine || start.length >= TEXT_BYTES_MIN ? false : undefined;
}

/** Text in an uncompressed meta-block can be valid UTF-8 too, but its header has control codes that begin no text. */
function isText(start, isWhole) {
  if (start.subarray(0, 4).some((byte) => byte <= 0x08 || byte === 0x10)) return false;
  try {
    new TextDecoder('utf-8', { fatal: true }).decode(start, { stream: !isWhole });
    return true;
  } catch {
    return false;
  }
}

function parse(start, isWhole) {
  try {
    return new Parser(start).stream(isWhole);
  } catch (error) {
    if (error !== INVALID && error !== TRUNCATED) throw error;
    if (error === INVALID || isWhole) return false;
    return start.length > BLOCK_BYTES_MAX || undefined;
  }
}

function check(isValid) {
  if (!isValid) throw INVALID;
}

/** Reads up to the first compressed data. Other bytes hardly ever form the complete prefix codes that precede it. */
class Parser {
  at = 0;

  constructor(bytes) {
    this.bytes = bytes;
  }

  stream(isWhole) {
    check(!this.bits(1) || this.bits(3) || this.bits(3) !== 1);
    for (let isLast = false; !isLast; ) {
      isLast = this.bits(1);
      if (isLast && this.bits(1)) break;
      const nibbles = this.bits(2) + 4;
      const isMetadata = nibbles === 7;
      check(!isMetadata || !this.bits(1));
      const width = isMetadata ? this.bits(2) * 8 : nibbles * 4;
      const length = width && this.bits(width) + 1;
      if (!isMetadata && (isLast || !this.bits(1))) return this.compressedHeader();
      check(!this.bits(-this.at & 7) && !(isMetadata && length > BLOCK_BYTES_MAX));
      this.at += length * 8;
      if (!isWhole && !isMetadata && this.at === this.bytes.length * 8) return true;
    }
    check(!this.bits(-this.at & 7) && this.at === this.bytes.length * 8);
    return isWhole || undefined;
  }

  compressedHeader() {
    const [literals, commands, distances] = [this.blockTypes(), this.blockTypes(), this.blockTypes()];
    const postfix = this.bits(2);
    const distanceSize = 16 + ((this.bits(4) + 48) << postfix);
    this.at += 2 * literals;
    const trees = [this.contextMap(64 * literals), commands, this.contextMap(4 * distances)];
    for (const [index, size] of [256, 704, distanceSize].entries()) {
      // There may be hundreds of codes, and four are proof enough.
      for (let tree = 0; tree < trees[index]; tree++) if (this.code(size) && tree === 3) return true;
    }
    return true;
  }

  blockTypes() {
    const count = this.count();
    if (count === 1) return count;
    this.code(count + 2);
    this.bits(COUNT_BITS[this.symbol(this.code(COUNT_BITS.length))]);
    return count;
  }

  contextMap(size) {
    const trees = this.count();
    if (trees === 1) return trees;
    const runs = this.bits(1) && this.bits(4) + 1;
    const code = this.code(trees + runs);
    let left = size;
    while (left > 0) {
      const symbol = this.symbol(code);
      left -= symbol <= runs ? (1 << symbol) + this.bits(symbol) : 1;
    }
    check(left === 0);
    this.at++;
    return trees;
  }

  /** Returns a prefix code as the symbols of each length. */
  code(size) {
    const skipped = this.bits(2);
    if (skipped === 1) return this.simpleCode(size);
    const [lengthCode, pairs] = [this.lengthCode(skipped), []];
    let [space, next, last, run, before] = [1, 0, 8, 0, 0];
    while (space > 0) {
      const symbol = this.symbol(lengthCode);
      const earlier = symbol > 15 && symbol === before ? run : 0;
      run = symbol > 15 ? (earlier && (earlier - 2) << (symbol - 14)) + this.bits(symbol - 14) + 3 : 1;
      const length = symbol === 16 ? last : symbol % 17;
      const end = next + run - earlier;
      check(end <= size);
      for (; length && next < end; space -= 2 ** -length) pairs.push([next++, length]);
      [next, last, before] = [end, length || last, symbol];
    }
    check(space === 0);
    return byLength(pairs);
  }

  simpleCode(size) {
    const symbols = Array.from({ length: this.bits(2) + 1 }, () => this.bits(32 - Math.clz32(size - 1)));
    check(new Set(symbols).size === symbols.length && Math.max(...symbols) < size);
    const lengths = ['0', '11', '122'][symbols.length - 1] ?? (this.bits(1) ? '1233' : '2222');
    return byLength(symbols.map((symbol, index) => [symbol, lengths[index]]));
  }

  lengthCode(skipped) {
    let [space, pairs] = [1, []];
    for (const symbol of LENGTH_ORDER.slice(skipped)) {
      const length = space > 0 && ([0, 4, 3][this.bits(2)] ?? (this.bits(1) ? 1 + 4 * this.bits(1) : 2));
      if (!length) continue;
      pairs.push([symbol, length]);
      space -= 2 ** -length;
    }
    check(space === 0 || pairs.length === 1);
    return space === 0 ? byLength(pairs) : [pairs];
  }

  symbol(code) {
    for (let length = 0, index = 0; ; length++) {
      const pairs = code[length] ?? [];
      if (index < pairs.length) return pairs[index][0];
      index = (index - pairs.length) * 2 + this.bits(1);
    }
  }

  count() {
    if (!this.bits(1)) return 1;
    const width = this.bits(3);
    return (1 << width) + this.bits(width) + 1;
  }

  bits(count) {
    if (this.at + count > this.bytes.length * 8) throw TRUNCATED;
    let value = 0;
    for (let bit = 0; bit < count; bit++, this.at++) value |= ((this.bytes[this.at >> 3] >> (this.at & 7)) & 1) << bit;
    return value;
  }
}

function byLength(pairs) {
  pairs.sort((left, right) => left[0] - right[0]);
  return Object.groupBy(pairs, (it) => it[1]);
}
