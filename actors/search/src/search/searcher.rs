//! Searcher entity: the latest searches of one user.

use std::time::Duration;

use base::closing::go_on;
use base::suspension::Mark;
use base::text::{is_blank, is_ignorable};
use entity::{Answer, Context, Entity, Gather, Handle, Never, Time, data};
use unicode_normalization::UnicodeNormalization;

use crate::search::api::{
    CountSearch, EraseSearches, ForgetSearches, HISTORY_MAX, ListSearches, MarkSearch,
    MarkSearcher, NoteSearches, QueryCounterId, REMEMBERED_CHARS_MAX, RecentSearch, RecentSearches,
    SampleOneIn, Searched, Searchers, SuspendSearches, UserSearched,
};

/// A repeat of a search counts after so long.
const COUNTED_AGAIN_AFTER: Duration = Duration::from_hours(24);

/// Searches arrive up to so long after they were made. Those that may be from before a removal are not kept.
const DELAY_MAX: Duration = Duration::from_secs(2);

/// A user as one who searches.
#[data]
#[derive(Default)]
pub(super) struct Searcher {
    /// The latest first.
    history: Vec<Remembered>,
    /// When the user last removed something from it.
    forgotten_at: Time,
}

#[data]
struct Remembered {
    search: RecentSearch,
    counted_at: Time,
}

impl Entity for Searcher {
    type Kind = Searchers;
    type Tables = ();
}

impl Handle<NoteSearches> for Searcher {
    fn handle(&mut self, note: NoteSearches, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        for Searched { q, is_counted, is_missed } in note.searches {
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
                    Remembered { search: RecentSearch { q, created_at: cx.now() }, counted_at },
                );
            }
        }
        self.history.truncate(HISTORY_MAX);
        Ok(())
    }
}

impl Handle<ForgetSearches> for Searcher {
    fn handle(&mut self, forget: ForgetSearches, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        self.forgotten_at = cx.now();
        let only = forget.q.as_deref().map(normal_form);
        self.history.retain(|it| only.as_ref().is_some_and(|q| *q != it.search.q));
        Ok(())
    }
}

impl Handle<EraseSearches> for Searcher {
    fn handle(&mut self, erase: EraseSearches, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        self.history.clear();
        go_on(false, erase.is_last, |is_last| EraseSearches { is_last }, cx);
        Ok(())
    }
}

impl Handle<SuspendSearches> for Searcher {
    fn handle(&mut self, all: SuspendSearches, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        for it in self.history.iter().filter(|it| it.counted_at != Time::default()) {
            let search = CountSearch::of(cx.key().0, &it.search.q);
            let mark = MarkSearch { search, is_suspended: all.is_suspended };
            cx.send(&QueryCounterId::of(&it.search.q), &mark);
        }
        // Only the counters know what has left the history.
        let is_whole = self.history.len() < HISTORY_MAX && self.forgotten_at == Time::default();
        if !is_whole {
            let mark = Mark { user: cx.key().0, is_suspended: all.is_suspended };
            cx.send_many(QueryCounterId::all(), &MarkSearcher { mark, from: String::new() });
        }
        Ok(())
    }
}

impl Answer<ListSearches> for Searcher {
    fn answer(&self, _: ListSearches, _: &Context<'_, Self>) -> Result<RecentSearches, Never> {
        Ok(RecentSearches { items: self.history.iter().map(|it| it.search.clone()).collect() })
    }
}

impl Gather for NoteSearches {
    fn gather(&mut self, other: Self) {
        self.searches.extend(other.searches);
        self.searches.drain(..self.searches.len().saturating_sub(HISTORY_MAX));
    }
}

impl Searched {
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
