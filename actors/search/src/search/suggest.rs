//! Suggestions for what a user has begun to type: searches, people behind `@`, and hashtags behind `#`.

use base::accounts::api::{AccountProfile, Accounts, Profile, UserId};
use entity::search::Document;
use entity::{Key, Operating, Operation, ProblemClass, Refusal, Stop, data};
use social::posts::api::Tags;

use crate::search::api::{
    BlocklistId, ListSearches, QUERY_CHARS_MAX, ReadBlocklist, SUGGESTIONS_MAX, SearchError,
    SearcherId,
};
use crate::search::hits::{hashtags, keys};
use crate::search::index::{
    Clause, Entry, FRESH_MAX_AGE_MS, Hit, IndexQuery, Keyword, Matcher, SearchSort,
};
use crate::search::popularity::QUERY_KIND;
use crate::search::request::SearchKind;
use crate::search::scope::{Scope, caller, supported};
use crate::search::text::hangul::in_other_layout;
use crate::search::text::name_key;

/// With so many hits for a prefix it is taken to be typed right.
const PLAUSIBLE_HITS_MIN: usize = 3;

/// Shortest prefix in which a typing error is tolerated, in keystrokes.
const FUZZY_KEYS_MIN: usize = 4;

/// Hits that are asked for: the blocklist takes some away.
const HITS_MAX: u32 = 30;

/// For how long a node keeps the popular searches for a prefix, in milliseconds.
const POPULAR_MAX_AGE_MS: u32 = 5_000;

/// Suggests how a text may go on. Korean may be unfinished, initial consonants, or typed in the Latin layout.
#[data]
pub struct Suggest {
    /// What is typed so far. With `@` in front it suggests people, with `#` hashtags, and otherwise searches.
    #[serde(default)]
    #[schemars(length(max = QUERY_CHARS_MAX))]
    pub q: String,
}

/// Suggestions.
#[data]
pub struct Suggestions {
    /// The best first, at most 10.
    pub suggestions: Vec<Suggestion>,
}

/// A suggestion.
#[data]
pub struct Suggestion {
    /// Where it comes from.
    pub kind: SuggestionKind,
    /// What replaces the typed text, with its `@` or `#`.
    pub text: String,
    /// The person, if it is one.
    pub person: Option<AccountProfile>,
}

/// Where a suggestion comes from.
#[data]
#[derive(Copy)]
pub enum SuggestionKind {
    /// The caller has searched for it. These come first.
    History,
    /// Many have searched for it.
    Popular,
    /// An account. Those whom the caller follows come first.
    Person,
    /// A hashtag, the one last used first.
    Tag,
}

impl Operation for Suggest {
    type Reply = Suggestions;

    fn problems() -> Vec<ProblemClass> {
        SearchError::PROBLEMS.to_vec()
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<Suggestions, Stop> {
        let (typed, chars) = (self.q.trim_start(), self.q.chars().count());
        if chars > QUERY_CHARS_MAX {
            return Err(SearchError::QuerySize { chars: chars as u64 }.into());
        }
        let all = match (typed.strip_prefix(['@', '＠']), typed.strip_prefix(['#', '＃'])) {
            (Some(typed), _) => people(typed, cx)?,
            (_, Some(typed)) => tags(typed, cx)?,
            (None, None) => searches(typed, cx)?,
        };
        let mut suggestions = Vec::<Suggestion>::new();
        for it in all {
            if suggestions.len() < SUGGESTIONS_MAX
                && suggestions.iter().all(|other| other.text != it.text)
            {
                suggestions.push(it);
            }
        }
        Ok(Suggestions { suggestions })
    }
}

fn searches(typed: &str, cx: &mut Operating<'_>) -> Result<Vec<Suggestion>, Stop> {
    let own = caller(cx).map(|it| (SearcherId(it), ListSearches {}));
    let (own, mut blocklist) =
        supported(cx, |cx| cx.ask_both_recent(own, [(BlocklistId::ONLY, ReadBlocklist {})]))?;
    let query = IndexQuery {
        sort: SearchSort::Newest,
        max_age_ms: POPULAR_MAX_AGE_MS,
        ..of_kind(QUERY_KIND)
    };
    let (hits, blocklist) = (complete(typed, &query, &Scope::default(), cx)?, blocklist.remove(0)?);

    let starts: Vec<_> = [prefix(typed)].into_iter().chain(other_layout(typed)).collect();
    let own = own.into_iter().flatten().flat_map(|it| it.searches).map(|it| it.q).filter(|it| {
        let entry = Entry::of(&Document { names: vec![it.clone()], ..Document::default() });
        !is_punctuation(typed) && starts.iter().any(|it| it.matches(&entry))
    });
    let popular = hits.iter().filter_map(|it| String::from_bytes(&it.row));
    let popular = popular.filter(|it| !blocklist.blocks(it)).take(SUGGESTIONS_MAX);
    let own = own.map(|it| plain(SuggestionKind::History, it));
    Ok(own.chain(popular.map(|it| plain(SuggestionKind::Popular, it))).collect())
}

fn tags(typed: &str, cx: &mut Operating<'_>) -> Result<Vec<Suggestion>, Stop> {
    let asked = [(BlocklistId::ONLY, ReadBlocklist {})];
    let blocklist = supported(cx, |cx| cx.ask_many_recent(asked))?.remove(0)?;
    let query = IndexQuery { sort: SearchSort::Newest, ..of_kind(SearchKind::Tag.name()) };
    let hits = complete(typed, &query, &Scope::default(), cx)?;
    let shown = hashtags(&keys::<Tags, _, _>(&hits), cx)?;
    let names = hits.iter().filter_map(|hit| shown.iter().find(|it| it.0 == hit.place.id));
    let names = names.map(|(_, (_, name))| name).filter(|it| !blocklist.blocks(it));
    Ok(names.map(|it| plain(SuggestionKind::Tag, format!("#{it}"))).collect())
}

fn people(typed: &str, cx: &mut Operating<'_>) -> Result<Vec<Suggestion>, Stop> {
    let scope = Scope::public(cx)?;
    let followed = Matcher::any(scope.followed.iter().map(|it| Keyword::Author(it.0)));
    let exact = Matcher::any([Keyword::Name(&name_key(typed))]);
    let query = IndexQuery { boosted: vec![followed, exact], ..of_kind(SearchKind::Person.name()) };
    let hits = complete(typed, &query, &scope, cx)?;
    let users = hits.iter().filter(|it| it.kind == <Accounts as entity::Kind>::TAG);
    let users = users.filter_map(|it| UserId::from_bytes(&it.entity)).take(SUGGESTIONS_MAX);
    let profiles = cx.ask_many_recent(users.map(|it| (it, Profile {})))?.into_iter().flatten();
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
    let required = vec![Matcher::any([Keyword::Kind(kind)]).into()];
    IndexQuery { required, limit: HITS_MAX, max_age_ms: FRESH_MAX_AGE_MS, ..IndexQuery::default() }
}

/// The names that begin as typed; behind them, if they are few, those that the user may have meant.
fn complete(
    typed: &str,
    of: &IndexQuery,
    scope: &Scope,
    cx: &mut Operating<'_>,
) -> Result<Vec<Hit>, Stop> {
    let with = |any: Vec<Matcher>| {
        let mut query = of.clone();
        query.required.push(Clause(any));
        query
    };
    let key = name_key(typed);
    if key.is_empty() {
        return Ok(if is_punctuation(typed) { Vec::new() } else { scope.ask(of, cx)?.hits });
    }
    let mut hits = scope.ask(&with(vec![prefix(typed)]), cx)?.hits;
    let is_long = key.chars().count() >= FUZZY_KEYS_MIN;
    let fuzzy = is_long.then(|| Matcher::FuzzyPrefix(Keyword::Name(&key).to_string()));
    for meant in [other_layout(typed), fuzzy].into_iter().flatten() {
        if hits.len() < PLAUSIBLE_HITS_MIN {
            let mut more = scope.ask(&with(vec![meant]), cx)?.hits;
            more.retain(|it| hits.iter().all(|other| other.place.id != it.place.id));
            hits.append(&mut more);
        }
    }
    Ok(hits)
}

/// Nothing begins all names, and punctuation none.
fn is_punctuation(typed: &str) -> bool {
    !typed.trim().is_empty() && name_key(typed).is_empty()
}

fn prefix(typed: &str) -> Matcher {
    Matcher::Prefix(Keyword::Name(&name_key(typed)).to_string())
}

/// One letter begins too many names in either layout.
fn other_layout(typed: &str) -> Option<Matcher> {
    let keys = in_other_layout(typed).filter(|it| it.chars().count() > 1)?;
    Some(Matcher::Prefix(Keyword::Name(&keys).to_string()))
}
