//! Suggestions for what a user has begun to type: searches, people behind `@`, and hashtags behind `#`.

use base::accounts::api::{Account, AccountProfile, Profile, UserId};
use entity::builtin::prelude::*;
use entity::{Key, Kind};
use social::posts::api::HashtagTimeline;

use crate::search::blocklist::ReadBlocklist;
use crate::search::find::{CallerSearchScope, caller};
use crate::search::hits::{hashtags, keys};
use crate::search::index::entry::IndexKeyword;
use crate::search::index::query::{
    EntryMatcher, FRESH_MAX_AGE_MS, IndexHit, IndexQuery, SearchSort,
};
use crate::search::parse::name_boosts;
use crate::search::popularity::{ListSearches, QUERY_KIND, SearcherId};
use crate::search::request::SearchKind;
use crate::search::text::hangul::{in_other_layout, initials, is_consonant};
use crate::search::text::tokens::name_key;
use crate::search::types::{BlocklistId, QUERY_CHARS_MAX, SUGGESTIONS_MAX, SearchError};

/// Shortest prefix in which a typing error is tolerated, in keystrokes.
const FUZZY_KEYS_MIN: usize = 4;

/// Hits to request, with a margin for those that the blocklist removes.
const HITS_MAX: u32 = 30;

/// For how long a node keeps the popular searches for a prefix, in milliseconds.
const POPULAR_MAX_AGE_MS: u32 = 5_000;

/// Boost of people whom the caller follows: below an exact handle, and above other names.
const FOLLOWED_BOOST: u8 = 70;

/// Suggestions.
#[json]
pub struct Suggestions {
    /// The best first, at most 10.
    pub items: Vec<Suggestion>,
}

/// A suggestion.
#[json]
pub struct Suggestion {
    /// Where it comes from.
    pub kind: SuggestionKind,
    /// What replaces the typed text, with its `@` or `#`.
    pub text: String,
    /// The person, if it is one.
    pub person: Option<AccountProfile>,
}

/// Where a suggestion comes from.
#[json]
#[derive(Copy)]
pub enum SuggestionKind {
    /// The caller has searched for it. These come first.
    History,
    /// Many have searched for it.
    Popular,
    /// An account. The one with this very handle comes first, then those whom the caller follows.
    Person,
    /// A hashtag. This very one comes first, then the one last used.
    Tag,
}

/// Suggests how a text may go on. Korean may be unfinished, initial consonants, or typed in the Latin layout.
#[operation(errors(SearchError))]
async fn suggest(
    cx: &RequestContext,
    /// What is typed so far. With `@` in front it suggests people, with `#` hashtags, and otherwise searches.
    #[serde(default)]
    #[schemars(length(max = QUERY_CHARS_MAX))]
    q: String,
) -> Result<Suggestions, Problem> {
    let (typed, chars) = (q.trim_start(), q.chars().count());
    if chars > QUERY_CHARS_MAX {
        return Err(SearchError::QuerySize { chars: chars as u64 }.into());
    }
    let all = match (typed.strip_prefix(['@', '＠']), typed.strip_prefix(['#', '＃'])) {
        (Some(typed), _) => people(typed, cx).await?,
        (_, Some(typed)) => tags(typed, cx).await?,
        (None, None) => searches(typed, cx).await?,
    };
    let mut suggestions = Vec::<Suggestion>::new();
    for it in all {
        if suggestions.len() < SUGGESTIONS_MAX
            && suggestions.iter().all(|other| other.text != it.text)
        {
            suggestions.push(it);
        }
    }
    Ok(Suggestions { items: suggestions })
}

async fn searches(typed: &str, cx: &RequestContext) -> Result<Vec<Suggestion>, Problem> {
    let query = IndexQuery {
        sort: SearchSort::Newest,
        max_age_ms: POPULAR_MAX_AGE_MS,
        ..of_kind(QUERY_KIND)
    };
    let hits = complete(typed, &query, &CallerSearchScope::default(), cx).await?;
    let own = caller(cx).map(|it| (SearcherId(it), ListSearches {}));
    let (own, mut blocklist) =
        join(cx.ask_many_recent(own), cx.ask_many_recent([(BlocklistId::ONLY, ReadBlocklist {})]))
            .await?;
    let blocklist = blocklist.remove(0)?;

    let starts = [(!is_punctuation(typed)).then_some(name_key(typed)), other_layout(typed)];
    let begins = |name: &str| {
        let key = name_key(name);
        starts.iter().flatten().any(|it| key.starts_with(it))
    };
    let has_initials = typed.contains(is_consonant);
    let own = own.into_iter().flatten().flat_map(|it| it.items).map(|it| it.q);
    let own = own.filter(|it| begins(it) || has_initials && begins(&initials(it)));
    let popular = hits.iter().filter_map(|it| String::from_bytes(&it.row));
    let popular = popular.filter(|it| !blocklist.blocks(it)).take(SUGGESTIONS_MAX);
    let own = own.map(|it| plain(SuggestionKind::History, it));
    Ok(own.chain(popular.map(|it| plain(SuggestionKind::Popular, it))).collect())
}

async fn tags(typed: &str, cx: &RequestContext) -> Result<Vec<Suggestion>, Problem> {
    let asked = [(BlocklistId::ONLY, ReadBlocklist {})];
    let blocklist = cx.ask_many_recent(asked).await?.remove(0)?;
    let query = IndexQuery { sort: SearchSort::Newest, ..of_kind(SearchKind::Tag.name()) };
    let mut exact = query.clone();
    exact.required.push(EntryMatcher::any([IndexKeyword::MainName(&name_key(typed))]).into());
    let scope = CallerSearchScope::default();
    let hits =
        [scope.ask(exact, cx).await?.hits, complete(typed, &query, &scope, cx).await?].concat();
    let shown = hashtags(&keys::<HashtagTimeline, _, _>(&hits), cx).await?;
    let names = hits.iter().filter_map(|hit| shown.iter().find(|it| it.0 == hit.place.id));
    let names = names.map(|(_, (_, name))| name).filter(|it| !blocklist.blocks(it));
    Ok(names.map(|it| plain(SuggestionKind::Tag, format!("#{it}"))).collect())
}

async fn people(typed: &str, cx: &RequestContext) -> Result<Vec<Suggestion>, Problem> {
    let scope = CallerSearchScope::public(cx).await?;
    let followed = EntryMatcher::any(scope.followed.iter().map(|it| IndexKeyword::Author(it.0)));
    let boosted = [name_boosts(&name_key(typed)), vec![(followed, FOLLOWED_BOOST)]].concat();
    let query = IndexQuery { boosted, ..of_kind(SearchKind::Person.name()) };
    let hits = complete(typed, &query, &scope, cx).await?;
    let users = hits.iter().filter(|it| it.kind == Account::TAG);
    let users = users.filter_map(|it| UserId::from_bytes(&it.entity)).take(SUGGESTIONS_MAX);
    let profiles =
        cx.ask_many_recent(users.map(|it| (it, Profile {}))).await?.into_iter().flatten();
    let suggest = |it: AccountProfile| Suggestion {
        kind: SuggestionKind::Person,
        text: format!("@{}", it.handle),
        person: Some(it),
    };
    Ok(profiles.map(suggest).collect())
}

fn plain(kind: SuggestionKind, text: String) -> Suggestion {
    Suggestion { kind, text, person: None }
}

fn of_kind(kind: &str) -> IndexQuery {
    let required = vec![EntryMatcher::any([IndexKeyword::Kind(kind)]).into()];
    IndexQuery { required, limit: HITS_MAX, max_age_ms: FRESH_MAX_AGE_MS, ..IndexQuery::default() }
}

/// The names that begin as typed; if there are none, those that the user may have meant.
async fn complete(
    typed: &str,
    of: &IndexQuery,
    scope: &CallerSearchScope,
    cx: &RequestContext,
) -> Result<Vec<IndexHit>, Problem> {
    let key = name_key(typed);
    if key.is_empty() {
        return Ok(if is_punctuation(typed) {
            Vec::new()
        } else {
            scope.ask(of.clone(), cx).await?.hits
        });
    }
    let ask = |matcher: fn(String) -> EntryMatcher, key: &str| {
        let mut query = of.clone();
        query.required.push(matcher(IndexKeyword::Name(key).to_string()).into());
        scope.ask(query, cx)
    };
    let mut hits = ask(EntryMatcher::Prefix, &key).await?.hits;
    if hits.is_empty()
        && let Some(other) = other_layout(typed)
    {
        hits = ask(EntryMatcher::Prefix, &other).await?.hits;
    }
    if hits.is_empty() && key.chars().count() >= FUZZY_KEYS_MIN {
        hits = ask(EntryMatcher::FuzzyPrefix, &key).await?.hits;
    }
    Ok(hits)
}

/// An empty text is a prefix of all names, and punctuation of none.
fn is_punctuation(typed: &str) -> bool {
    !typed.trim().is_empty() && name_key(typed).is_empty()
}

/// One letter begins too many names in either layout.
fn other_layout(typed: &str) -> Option<String> {
    in_other_layout(typed).filter(|it| it.chars().count() > 1)
}
