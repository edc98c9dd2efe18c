// Emoji by their names, keywords and shortcodes.

/** `version` is that of Unicode Emoji. `skins` has the five skin tones, if it has any. */
export type Emoji = [emoji: string, name: string, keywords: string, version: number, ...skins: string[]];
export type Group = { name: string; emojis: Emoji[] };

// Decomposed, a Korean syllable that is still being typed is a prefix of the whole one.
const wordsOf = (text: string) =>
  text
    .normalize('NFKD')
    .toLowerCase()
    .match(/[^\s:_,]+/g) ?? [];

/** The emoji in which each word of a query begins a word. Whole names come first, then whole words. */
export function search(all: readonly Emoji[], query: string) {
  const wanted = wordsOf(query);
  const ranks: Emoji[][] = [[], [], []];
  for (const it of all) {
    const words: string[] = wordsOf(it.slice(0, 3).join(' '));
    if (!wanted.every((start) => words.some((word) => word.startsWith(start)))) continue;
    const isName = wordsOf(it[1]).join() === wanted.join();
    ranks[isName ? 0 : wanted.every((word) => words.includes(word)) ? 1 : 2]!.push(it);
  }
  return ranks.flat();
}
