//! Search history and popularity: the searcher entity of each user, and the counter entity whose popular searches are
//! suggested.
//!
//! Counts decay forward (Cormode and others, 2009): a score is the time at which a single search would weigh as much as all
//! together. So time alone changes neither a row nor the order, and the index sorts by popularity as it sorts by date.

use std::time::Duration;

use base::accounts::api::UserId;
use base::closing::go_on;
use base::suspension::{PAGE_PAUSE, SuspensionMark};
use base::text::{is_blank, is_ignorable};
use entity::Gather;
use entity::builtin::prelude::*;
use entity::search::{Document, RelatedRows, Searchable};
use unicode_normalization::UnicodeNormalization;

use crate::search::index::entry::hit_id;
use crate::search::types::REMEMBERED_CHARS_MAX;

/// Key of a user's search history. Lives on the shard of the user's account.
#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct SearcherId(pub UserId);

#[data]
#[derive(Copy, Ord, PartialOrd)]
pub struct QueryCounterId(pub u32);

entity::key! { SearcherId(UserId) QueryCounterId(u32) }

/// Most searches in the history of a user.
pub const HISTORY_MAX: usize = 30;

/// How many accounts have to search for a text before it is suggested to others.
#[derive(Debug)]
pub enum SearchersMin {}

/// One in this many searches is counted for suggestions.
#[derive(Debug)]
pub enum SampleOneIn {}

impl Setting for SearchersMin {
    const NAME: &'static str = "suggestions.accounts_min";
    const DEFAULT: u64 = 5;
    const MIN: u64 = 2;
    const MAX: u64 = 1_000;
}

impl Setting for SampleOneIn {
    const NAME: &'static str = "suggestions.sample_one_in";
    const DEFAULT: u64 = 1;
    const MIN: u64 = 1;
    const MAX: u64 = 10_000;
}

#[data]
pub struct SearchRecord {
    /// The query in its normal form, at most [`REMEMBERED_CHARS_MAX`] characters.
    pub q: String,
    /// Whether it may be suggested to others.
    pub is_counted: bool,
    /// Whether it has found nothing.
    #[serde(default)]
    pub is_missed: bool,
}

event! { UserSearched "search.searched" }

/// An account has searched.
#[data(json)]
pub struct UserSearched {
    /// Which one.
    pub user: UserId,
    /// The query if it has found nothing and was not for files, messages or the drive alone, at most [`REMEMBERED_CHARS_MAX`] characters.
    pub missed: Option<String>,
}

/// The history of a user.
#[data(json)]
pub struct RecentSearches {
    /// The latest first, at most 30.
    pub items: Vec<RecentSearch>,
}

/// A search in a history.
#[data(json)]
pub struct RecentSearch {
    /// The query in lower case, at most 80 characters.
    pub q: String,
    /// When it was last made.
    pub created_at: Time,
}

#[data]
pub struct CountSearch {
    /// The query in its normal form, at most [`REMEMBERED_CHARS_MAX`] characters.
    pub q: String,
    /// A hash of account and query, which distinguishes the searchers of this query.
    pub searcher: u32,
}

/// Leaves an account out of those that have searched for a text, or counts it again. A repeat changes nothing.
#[data]
pub struct MarkSearch {
    /// The search as it was counted.
    pub search: CountSearch,
    pub is_suspended: bool,
}

/// The kind of these documents. Searches do not find them.
pub(super) const QUERY_KIND: &str = "query";

/// Number of counters. It must never change.
const COUNTERS: u32 = 256;

/// Time in which a search loses half of its weight.
pub const HALF_LIFE: Duration = Duration::from_hours(7 * 24);

/// A query is forgotten when it weighs less than one search of this age.
const FORGOTTEN_AFTER: Duration = Duration::from_hours(30 * 24);

/// Rows that each count examines, to forget them: more than it adds.
const SWEPT_ROWS: usize = 2;

/// With this many accounts more than it needs, a query stays suggested even if some are suspended, and their hashes are
/// dropped.
const SPARE_SEARCHERS_MAX: u64 = 100;

/// Queries in a page of [`MarkSearcher`].
const MARKED_ROWS: usize = 200;

/// Withdraws all searches of a suspended account, or counts them again, page by page.
#[data(release = 5)]
pub struct MarkSearcher {
    pub mark: SuspensionMark,
    /// The query at which the page begins, at most [`REMEMBERED_CHARS_MAX`] characters.
    pub from: String,
}

/// Counts the searches of one hash bucket.
#[data]
#[derive(Default)]
pub struct QueryCounter {
    /// The query at which the sweep resumes.
    sweep_from: String,
}

tables! {
    /// Queries in their normal form.
    1: pub Queries "queries": String => QueryPopularity;
    /// The searchers of a suggested query, up to [`SPARE_SEARCHERS_MAX`] more than it needs.
    2: pub Supporters "supporters": String => SupporterList;
    /// The searchers of a query whom [`MarkSearcher`] has withdrawn.
    3: pub Withdrawn "withdrawn": String => SupporterList;
}

#[data]
pub struct SupporterList {
    searchers: Vec<u32>,
}

#[data]
pub struct QueryPopularity {
    score: Time,
    /// Its searchers, until they are enough.
    searchers: Option<Vec<u32>>,
}

#[actor("search.counter", key = QueryCounterId, tables(Queries, Supporters, Withdrawn))]
impl QueryCounter {
    #[command(1)]
    fn count_search(&mut self, count: CountSearch, cx: &mut Context) {
        self.sweep(cx);
        let row = match cx.get::<Queries>(&count.q) {
            Some(row) => QueryPopularity { score: sum(row.score, cx.now()), ..row },
            None => QueryPopularity { score: cx.now(), searchers: Some(Vec::new()) },
        };
        row.store(MarkSearch { search: count, is_suspended: false }, cx);
    }

    #[command(2)]
    fn mark_search(&mut self, mark: MarkSearch, cx: &mut Context) {
        if let Some(row) = cx.get::<Queries>(&mark.search.q) {
            row.store(mark, cx);
        }
    }

    #[command(3)]
    fn mark_searcher(&mut self, page: MarkSearcher, cx: &mut Context) {
        let SuspensionMark { user, is_suspended } = page.mark;
        let mut rows = cx.scan::<Queries>(&page.from, MARKED_ROWS + 1).into_iter();
        for (q, row) in rows.by_ref().take(MARKED_ROWS) {
            let search = CountSearch::of(user, &q);
            let mut withdrawn = cx.get::<Withdrawn>(&q).map_or_default(|it| it.searchers);
            if is_suspended {
                let supporters = || Some(cx.get::<Supporters>(&q)?.searchers);
                let all = row.searchers.clone().or_else(supporters).unwrap_or_default();
                if !all.contains(&search.searcher) {
                    continue;
                }
                withdrawn.push(search.searcher);
            } else if withdrawn.extract_if(.., |it| *it == search.searcher).count() == 0 {
                continue;
            }
            if withdrawn.is_empty() {
                cx.remove::<Withdrawn>(&q);
            } else {
                cx.put::<Withdrawn>(&q, &SupporterList { searchers: withdrawn });
            }
            row.store(MarkSearch { search, is_suspended }, cx);
        }
        if let Some((from, _)) = rows.next() {
            cx.wake_at(cx.now() + PAGE_PAUSE, &MarkSearcher { from, ..page });
        }
    }

    /// Checks whether enough accounts have searched for a text.
    #[query(1)]
    fn is_suggested(
        &self,
        cx: &Context,
        /// The query in its normal form, at most [`REMEMBERED_CHARS_MAX`] characters.
        q: String,
    ) -> bool {
        cx.get::<Queries>(&q).is_some_and(|it| it.searchers.is_none())
    }
}

impl QueryPopularity {
    /// Stores the row with or without one searcher, which decides whether the query is suggested.
    fn store(mut self, mark: MarkSearch, cx: &mut Context<'_, QueryCounter>) {
        let MarkSearch { search: CountSearch { q, searcher }, is_suspended } = mark;
        let supporters = cx.get::<Supporters>(&q).map(|it| it.searchers);
        if supporters.is_some() {
            cx.remove::<Supporters>(&q);
        }
        if let Some(mut all) = self.searchers.take().or(supporters) {
            all.retain(|it| *it != searcher || probe::mutant!(SearcherCountedTwice));
            all.extend((!is_suspended).then_some(searcher));
            let (count, needed) = (all.len() as u64, cx.setting::<SearchersMin>());
            if count < needed {
                self.searchers = Some(all);
            } else if count < needed + SPARE_SEARCHERS_MAX {
                cx.put::<Supporters>(&q, &SupporterList { searchers: all });
            }
        }
        cx.put::<Queries>(&q, &self);
    }
}

impl QueryCounter {
    fn sweep(&mut self, cx: &mut Context<'_, Self>) {
        let mut rows = cx.scan::<Queries>(&self.sweep_from, SWEPT_ROWS + 1).into_iter();
        for (query, row) in rows.by_ref().take(SWEPT_ROWS) {
            if cx.now().since(row.score) > FORGOTTEN_AFTER {
                cx.remove::<Queries>(&query);
                if cx.get::<Supporters>(&query).is_some() {
                    cx.remove::<Supporters>(&query);
                }
                if cx.get::<Withdrawn>(&query).is_some() {
                    cx.remove::<Withdrawn>(&query);
                }
            }
        }
        self.sweep_from = rows.next().map_or_default(|it| it.0);
    }
}

impl QueryCounterId {
    pub(super) fn of(query: &str) -> Self {
        Self(u32::try_from(hit_id(query.as_bytes()) % u64::from(COUNTERS)).expect("they are few"))
    }

    pub(super) fn all() -> impl Iterator<Item = Self> {
        (0..COUNTERS).map(Self)
    }
}

impl CountSearch {
    pub(super) fn of(user: UserId, query: &str) -> Self {
        let hash = hit_id(format!("{user} {query}").as_bytes());
        Self {
            q: query.to_owned(),
            searcher: u32::try_from(hash >> 32).expect("it is the upper half"),
        }
    }
}

/// The queries that are suggested.
pub(super) fn suggested() -> Searchable {
    Searchable::rows::<QueryCounter, Queries>(|_, query, row, _: &RelatedRows| {
        let (kind, at, names) = (QUERY_KIND, row.score, vec![query]);
        row.searchers.is_none().then(|| Document { kind, at, names, ..Document::default() })
    })
}

/// The score of two scores together, to a millisecond.
pub fn sum(one: Time, other: Time) -> Time {
    let (less, more) = (one.min(other), one.max(other));
    let share = (-more.since(less).div_duration_f64(HALF_LIFE)).exp2();
    let gain = HALF_LIFE.mul_f64((1.0 + share).log2());
    more + Duration::new(gain.as_secs(), gain.subsec_millis() * 1_000_000)
}

/// A repeat of a search counts after this long.
const COUNTED_AGAIN_AFTER: Duration = Duration::from_hours(24);

/// Searches arrive up to this long after they were made. Those that may be from before a removal are not kept.
const DELAY_MAX: Duration = Duration::from_secs(2);

/// The search history of one user.
#[data]
#[derive(Default)]
pub struct Searcher {
    /// The latest first.
    history: Vec<SearchHistoryEntry>,
    /// When the user last removed something from it.
    forgotten_at: Time,
}

#[data]
struct SearchHistoryEntry {
    search: RecentSearch,
    counted_at: Time,
}

#[actor("search.searcher", key = SearcherId)]
impl Searcher {
    /// Adds searches to the history, and has those counted that are the user's first for their text within 24 hours.
    #[command(1)]
    fn note_searches(
        &mut self,
        cx: &mut Context,
        /// The oldest first, at most [`HISTORY_MAX`].
        searches: Vec<SearchRecord>,
    ) {
        for SearchRecord { q, is_counted, is_missed } in searches {
            cx.publish(&UserSearched { user: cx.key().0, missed: is_missed.then(|| q.clone()) });
            let before = self.history.extract_if(.., |it| it.search.q == q).next();
            let mut counted_at = before.map_or_default(|it| it.counted_at);
            if is_counted && cx.now().since(counted_at) >= COUNTED_AGAIN_AFTER {
                counted_at = cx.now();
                if cx.entropy().is_multiple_of(cx.setting::<SampleOneIn>()) {
                    cx.send(&QueryCounterId::of(&q), &CountSearch::of(cx.key().0, &q));
                }
            }
            if cx.now().since(self.forgotten_at) > DELAY_MAX {
                self.history.insert(
                    0,
                    SearchHistoryEntry {
                        search: RecentSearch { q, created_at: cx.now() },
                        counted_at,
                    },
                );
            }
        }
        self.history.truncate(HISTORY_MAX);
    }

    /// Removes a search from the caller's history, or all. A repeat changes nothing.
    #[command(2, frees_space, json)]
    fn forget_searches(
        &mut self,
        cx: &mut Context,
        /// The query, at most 80 characters; all when not given.
        q: Option<String>,
    ) {
        self.forgotten_at = cx.now();
        let only = q.as_deref().map(normal_form);
        self.history.retain(|it| only.as_ref().is_some_and(|q| *q != it.search.q));
    }

    /// Removes the history of a deleted account.
    #[command(3, frees_space)]
    fn erase_searches(
        &mut self,
        cx: &mut Context,
        /// Whether this is the final pass.
        is_last: bool,
    ) {
        self.history.clear();
        go_on(false, is_last, |is_last| EraseSearches { is_last }, cx);
    }

    /// Withdraws the searches in the history from the popular ones during a suspension, or counts them again.
    #[command(4)]
    fn suspend_searches(&mut self, cx: &mut Context, is_suspended: bool) {
        for it in self.history.iter().filter(|it| it.counted_at != Time::default()) {
            let search = CountSearch::of(cx.key().0, &it.search.q);
            let mark = MarkSearch { search, is_suspended };
            cx.send(&QueryCounterId::of(&it.search.q), &mark);
        }
        // Only the counters know the searches that have left the history.
        let is_whole = self.history.len() < HISTORY_MAX && self.forgotten_at == Time::default();
        if !is_whole {
            let mark = SuspensionMark { user: cx.key().0, is_suspended };
            cx.send_many(QueryCounterId::all(), &MarkSearcher { mark, from: String::new() });
        }
    }

    /// Asks for the caller's latest searches.
    #[query(1, json)]
    fn list_searches(&self) -> RecentSearches {
        RecentSearches { items: self.history.iter().map(|it| it.search.clone()).collect() }
    }
}

impl Gather for NoteSearches {
    fn gather(&mut self, other: Self) {
        self.searches.extend(other.searches);
        self.searches.drain(..self.searches.len().saturating_sub(HISTORY_MAX));
    }
}

impl SearchRecord {
    /// A search, unless its query is too long to be remembered, or shows nothing.
    pub(super) fn of(query: &str, is_counted: bool) -> Option<Self> {
        let q = normal_form(query);
        (!is_blank(&q) && q.chars().count() <= REMEMBERED_CHARS_MAX).then_some(Self {
            q,
            is_counted,
            is_missed: false,
        })
    }
}

/// A text as it is shown again: in lower case, on one line, and without invisible characters but joiners.
pub(super) fn normal_form(text: &str) -> String {
    let is_kept =
        |it: &char| !is_ignorable(*it) || matches!(it, '\u{200C}' | '\u{200D}' | '\u{FE0F}');
    let text: String = text.to_lowercase().chars().filter(is_kept).nfc().collect();
    let words = text.split(|it: char| it.is_whitespace() || it.is_control());
    words.filter(|it| !it.is_empty()).collect::<Vec<_>>().join(" ")
}
