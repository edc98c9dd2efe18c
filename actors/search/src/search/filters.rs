//! Filters within a query: `from:`, `has:` and dates.

use std::time::Duration;

use base::accounts::api::{FindOwner, HandleName};
use entity::{Operating, Stop, Time};

use crate::search::index::{IndexQuery, Keyword, Matcher};

/// Names of filters. Anything else before a colon is a word.
const NAMES: [&str; 7] = ["after", "before", "during", "from", "has", "since", "until"];

/// The filters of one query.
#[derive(Clone, Debug, Default)]
pub(super) struct Filters {
    /// Handles, or none for the caller, each with whether it is excluded.
    authors: Vec<(Option<HandleName>, bool)>,
    required: Vec<Matcher>,
    excluded: Vec<Matcher>,
    since: Option<Time>,
    until: Option<Time>,
    /// Whether there is one, valid or not.
    pub is_given: bool,
    /// Whether one has a value that means nothing.
    pub is_invalid: bool,
}

/// Name and value of a part of a query, if it is a filter.
pub(super) fn name_and_value(part: &str) -> Option<(&'static str, &str)> {
    let (name, value) = part.split_once(':').filter(|it| !it.1.is_empty())?;
    Some((NAMES.into_iter().find(|it| it.eq_ignore_ascii_case(name))?, value))
}

impl Filters {
    /// Adds a filter. None if it is invalid.
    pub(super) fn add(&mut self, (name, value): (&str, &str), is_excluded: bool) -> Option<()> {
        self.is_given = true;
        let value = value.to_lowercase();
        match (name, &*value) {
            ("from", "me") => self.authors.push((None, is_excluded)),
            ("from", handle) => {
                let handle = handle.trim_start_matches(['@', '＠']).parse().ok()?;
                self.authors.push((Some(handle), is_excluded));
            }
            ("has", what) => {
                let any = match what {
                    "media" => vec!["image", "video"],
                    "file" | "image" | "link" | "poll" | "video" => vec![what],
                    _ => return None,
                };
                let to = if is_excluded { &mut self.excluded } else { &mut self.required };
                to.push(Matcher::any(any.into_iter().map(Keyword::Has)));
            }
            (_, day) => {
                let start: Time =
                    format!("{day}T00:00:00Z").parse().ok().filter(|_| !is_excluded)?;
                let end = start + Duration::from_hours(24);
                self.narrow(match name {
                    "after" => (Some(end), None),
                    "during" => (Some(start), Some(end)),
                    "since" => (Some(start), None),
                    _ => (None, Some(start)),
                });
            }
        }
        Some(())
    }

    /// Keeps what is within these times as well.
    pub(super) fn narrow(&mut self, (since, until): (Option<Time>, Option<Time>)) {
        self.since = self.since.max(since);
        self.until = self.until.into_iter().chain(until).min();
    }

    /// Whether they are a search without any word.
    pub(super) fn suffice(&self) -> bool {
        !self.required.is_empty() || self.authors.iter().any(|it| !it.1)
    }

    /// Looks up the authors, in one step. A handle that nobody has matches nothing.
    pub(super) fn resolve(&mut self, cx: &mut Operating<'_>) -> Result<(), Stop> {
        let handles = self.authors.iter().filter_map(|it| Some((it.0.clone()?, FindOwner {})));
        let (mut owners, mut wanted) = (cx.ask_many_recent(handles)?.into_iter(), None);
        for (handle, is_excluded) in self.authors.drain(..) {
            let account = match handle {
                Some(_) => owners.next().and_then(Result::ok).map(|it| it.user.0),
                None => Some(cx.account()?),
            };
            if is_excluded {
                self.excluded.push(Matcher::any(account.map(Keyword::Author)));
            } else {
                wanted.get_or_insert_with(Vec::new).extend(account.map(Keyword::Author));
            }
        }
        self.required.extend(wanted.map(Matcher::any));
        Ok(())
    }

    /// Narrows a query, once they are [resolved](Self::resolve).
    pub(super) fn apply(&self, mut query: IndexQuery) -> IndexQuery {
        query.required.extend(self.required.iter().cloned().map(Into::into));
        query.excluded.extend(self.excluded.iter().cloned());
        IndexQuery { since: self.since, until: self.until, ..query }
    }
}
