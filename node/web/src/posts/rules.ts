// Rules of posts and threads that need no browser.
type Named = { user: string; handle: string; display_name?: string | null | undefined };

/** The mention or hashtag that is being typed at the end of a text, with its sign. Names may be in any script. */
export const begunName = (text: string) => /(?<![\w@#/&=])[@#][\p{L}\p{N}\p{M}_]{0,60}$/u.exec(text)?.[0] ?? null;

/** The people whose handle, or a word of whose name, begins with what follows an `@`. An exact handle comes first. */
export function fitting<Person extends Named>(people: readonly Person[], begun: string) {
  const wordsOf = (it: Person) => [it.handle, ...(it.display_name?.toLowerCase().split(/\s+/) ?? [])];
  return [...new Map(people.map((it) => [it.user, it])).values()]
    .filter((it) => wordsOf(it).some((word) => word.startsWith(begun)))
    .sort((one, other) => Number(other.handle === begun) - Number(one.handle === begun));
}

/** The index of the first choice of a poll that repeats an earlier one, or -1. Case and outer spaces do not count. */
export function repeatedChoice(choices: readonly string[]) {
  const texts = choices.map((it) => it.trim().normalize('NFKC').toLowerCase());
  return texts.findIndex((it, at) => it !== '' && texts.indexOf(it) < at);
}

const [OPEN_DEPTH_MAX, OPEN_CHAIN_DEPTH_MAX] = [2, 8];

/** Whether the answers to a comment load without a click. Bounds the requests of a page; depth 1 is a direct comment. */
export const opensItself = (depth: number, answers: number) =>
  depth <= (answers > 1 ? OPEN_DEPTH_MAX : OPEN_CHAIN_DEPTH_MAX);
