// Texts of search.
export const en = {
  invitation: 'What are you looking for?',
  syntax: 'Type words, "a phrase", #tag or @name. A minus leaves a -word out.',
  sharedWithYou: 'Shared with you',
  kinds: 'Kinds of results',
  tabs: {
    all: 'All',
    posts: 'Posts',
    people: 'People',
    tags: 'Tags',
    videos: 'Videos',
    pages: 'Web',
    files: 'Files',
    drive: 'Drive',
    messages: 'Messages',
  },
  sorts: { relevance: 'Best match', newest: 'Newest first', oldest: 'Oldest first' },
  results: 'Results',
  total: (count: number) => `${count.toLocaleString('en')} ${count === 1 ? 'result' : 'results'}`,
  matchings: {
    similar: 'Nothing matches exactly. These results are similar.',
    any: 'Nothing has all of your words. These results have some.',
  },
  partial: 'Some results may be missing. Try again in a moment.',
  nothing: 'Nothing found',
  nothingMore: 'Try other words, or fewer.',
  forget: 'Remove from your searches',
  forgetHint: 'Your earlier search. The Delete key removes it.',
  forgetAll: 'Clear your searches',
};

export type Texts = typeof en;
