//! Search operation: queries the index within the caller's scope, checks the hits, and queries again without those that
//! fail.

use std::collections::{BTreeMap, BTreeSet};

use base::accounts::api::{AccountProfile, Profile, UserId};
use base::page::PageLimit;
use chat::chat::api::{
    ChatInboxId, ConversationId, NoMemberError, PageMessages, ReadableConversations,
};
use drive::drive::api::{DriveId, LabelShares, ReadableShares, ShareIds};
use entity::builtin::prelude::*;
use entity::operation::{NO_ACCOUNT, STEPS_MAX};
use entity::search::DocumentReaders;
use entity::{Data, Release};
use social::blocks::api::{AllHidden, BlockerId};
use social::follows::api::{AllFollowed, FollowerId};
use social::posts::api::{Author, PostId, Visibility};

use crate::search::hits::{LOAD_STEPS_MAX, LoadedHit, keys, load};
use crate::search::index::entry::{FACETS, IndexKeyword, hit_id};
use crate::search::index::query::{
    EntryMatcher, FRESH_MAX_AGE_MS, HitsOrSynonyms, IndexHits, IndexQueries, IndexQuery,
    THESAURUS_VIEW, VIEW,
};
use crate::search::parse::{Matching, ParsedQuery};
use crate::search::popularity::{NoteSearches, QUERY_KIND, SearchRecord, SearcherId};
use crate::search::request::{
    AuthorCount, KindCount, Search, SearchCursor, SearchFacets, SearchKind, SearchPage,
    SearchResult, TagCount,
};
use crate::search::snippet::snippet;
use crate::search::types::{QUERY_CHARS_MAX, SearchError};

/// The kinds that only their owner or a member finds.
const PRIVATE: [SearchKind; 3] = [SearchKind::File, SearchKind::Message, SearchKind::Drive];

/// Most rounds in which hits are loaded for one page.
const ROUNDS_MAX: usize = 3;

// Beside the rounds there are the scope, the synonyms, the authors and the looser queries.
const _: () = assert!(ROUNDS_MAX * (LOAD_STEPS_MAX + 2) + 7 <= STEPS_MAX);

/// Values of a facet that clients get.
const FACET_VALUES: usize = 10;

/// Hits that the rounds of a search have loaded or dropped so far.
#[derive(Default)]
struct CheckedHits {
    results: BTreeMap<u64, LoadedHit>,
    /// Ids of the hits that the caller may not see.
    dropped: Vec<u64>,
    authors: BTreeMap<UserId, AccountProfile>,
}

#[operation(errors(SearchError, NoMemberError, NO_ACCOUNT))]
async fn search(request: &Search, cx: &RequestContext) -> Result<SearchPage, Problem> {
    let mut parsed = request.parse()?;
    let mut scope = request.scope(cx).await?;
    parsed.filters.resolve(cx).await?;
    let given = request.cursor.as_ref().map(|it| it.matching).or(request.matching);
    let (mut matching, mut checked) = (given.unwrap_or(Matching::All), CheckedHits::default());
    let plain = scope.queries(request.filtered(&parsed, matching));
    let (mut first, mut lacks_synonyms, mut rounds) = (None, false, 0);
    match ask_index::<HitsOrSynonyms>(THESAURUS_VIEW, &plain, cx).await? {
        HitsOrSynonyms::Hits(hits) => first = Some(hits),
        HitsOrSynonyms::Synonyms(Some(thesaurus)) => parsed.add_synonyms(&thesaurus),
        HitsOrSynonyms::Synonyms(None) => lacks_synonyms = true,
    }
    loop {
        let mut found = if let Some(hits) = first.take() {
            hits
        } else {
            let dropped = checked.dropped.clone();
            scope.ask(IndexQuery { dropped, ..request.filtered(&parsed, matching) }, cx).await?
        };
        found.is_partial |= lacks_synonyms;
        let is_open = found.total == 0 && given.is_none();
        if let Some(looser) = is_open.then(|| parsed.looser(matching)).flatten() {
            matching = looser;
            continue;
        }
        rounds += 1;
        if checked.check(&found, request.limit, &mut scope, cx).await? || rounds == ROUNDS_MAX {
            let page = request.page(found, checked, (matching, &parsed.to_index(matching)));
            request.remember(&parsed, &page, cx);
            return Ok(page);
        }
    }
}

impl Search {
    fn parse(&self) -> Result<ParsedQuery, SearchError> {
        let chars = self.q.chars().count();
        if chars > QUERY_CHARS_MAX {
            return Err(SearchError::QuerySize { chars: chars as u64 });
        }
        let parse = if self.typing { ParsedQuery::of_unfinished } else { ParsedQuery::of };
        let mut parsed = parse(&self.q);
        if parsed.filters.is_invalid {
            return Err(SearchError::Filter);
        }
        parsed.filters.narrow((self.since, self.until));
        let has_filter = self.author.is_some() || self.tag.is_some() || self.conversation.is_some();
        if parsed.is_empty() && !has_filter && !parsed.filters.suffice() || parsed.is_junk() {
            return Err(SearchError::QueryEmpty);
        }
        if self.cursor.as_ref().is_some_and(|it| it.fingerprint != self.fingerprint()) {
            return Err(SearchError::Cursor);
        }
        Ok(parsed)
    }

    /// A hash of the fields that all pages of a search share.
    fn fingerprint(&self) -> u64 {
        let (cursor, limit, facets, matching) = Default::default();
        hit_id(&Self { matching, facets, cursor, limit, ..self.clone() }.encoded(Release::NEWEST))
    }

    fn is_only(&self, of: &[SearchKind]) -> bool {
        self.kind.as_ref().is_some_and(|kinds| kinds.0.iter().all(|it| of.contains(it)))
    }

    async fn scope(&self, cx: &RequestContext) -> Result<CallerSearchScope, Problem> {
        match self.conversation {
            Some(conversation) => CallerSearchScope::conversation(conversation, cx).await,
            None if self.is_only(&[SearchKind::Person, SearchKind::Tag, SearchKind::Page]) => {
                CallerSearchScope::public(cx).await
            }
            None if self.is_only(&PRIVATE) => {
                cx.account()?;
                Ok(CallerSearchScope {
                    is_private_only: true,
                    ..CallerSearchScope::whole(cx).await?
                })
            }
            None => CallerSearchScope::whole(cx).await,
        }
    }

    fn filtered(&self, parsed: &ParsedQuery, matching: Matching) -> IndexQuery {
        let mut query = parsed.filters.apply(parsed.to_index(matching));
        let tag = self.tag.as_ref().map(ToString::to_string);
        let filters = [
            self.kind
                .as_ref()
                .map(|it| EntryMatcher::any(it.0.iter().map(|it| IndexKeyword::Kind(it.name())))),
            self.author.map(|it| EntryMatcher::any([IndexKeyword::Author(it.0)])),
            tag.map(|it| EntryMatcher::any([IndexKeyword::Tag(&it)])),
        ];
        query.required.extend(filters.into_iter().flatten().map(Into::into));
        query.excluded.push(EntryMatcher::any([IndexKeyword::Kind(QUERY_KIND)]));
        let cursor = self.cursor.as_ref();
        IndexQuery {
            sort: self.sort,
            after: cursor.map(|it| it.after),
            now: cursor.and_then(|it| it.now),
            statistics: cursor.and_then(|it| it.statistics.clone()),
            limit: u32::from(self.limit) + 1,
            has_facets: self.facets,
            max_age_ms: FRESH_MAX_AGE_MS,
            ..query
        }
    }

    fn page(
        &self,
        found: IndexHits,
        mut checked: CheckedHits,
        (matching, words): (Matching, &IndexQuery),
    ) -> SearchPage {
        let facets = self.facets.then(|| checked.facets(&found));
        let IndexHits { hits, total, now, statistics, is_partial, .. } = found;
        let (hits, more) = hits.split_at(hits.len().min(self.limit.items()));
        let results = hits.iter().filter_map(|it| checked.results.remove(&it.place.id));
        let items: Vec<_> = results
            .map(|(it, text)| SearchResult { snippet: snippet(words, &text), ..it })
            .collect();
        let next = hits.last().filter(|_| !more.is_empty()).map(|last| SearchCursor {
            fingerprint: self.fingerprint(),
            matching,
            after: last.place,
            now,
            statistics,
        });
        let total = total.saturating_sub((hits.len() - items.len()) as u64);
        SearchPage { items, next, total, matching, facets, is_partial }
    }

    /// Adds a search to the caller's history. It counts for suggestions if it has found something public as it was typed.
    fn remember(&self, parsed: &ParsedQuery, page: &SearchPage, cx: &RequestContext) {
        let is_new = !self.typing && self.cursor.is_none() && self.conversation.is_none();
        let is_public = |it: &SearchResult| match &it.post {
            Some(post) => post.visibility == Visibility::Public,
            None => it.person.is_some() || it.tag.is_some(),
        };
        let is_counted = parsed.is_literal()
            && page.matching == Matching::All
            && page.items.iter().any(is_public);
        if let Some((user, searched)) =
            caller(cx).zip(SearchRecord::of(&self.q, is_counted)).filter(|_| is_new)
        {
            // The text of a missed search is published.
            let is_missed = page.items.is_empty() && !page.is_partial && !self.is_only(&PRIVATE);
            let searched = SearchRecord { is_missed, ..searched };
            cx.gather(&SearcherId(user), NoteSearches { searches: vec![searched] });
        }
    }
}

impl CheckedHits {
    /// Loads the hits of a page and the authors of the facets. Returns whether the caller may see all; if not, the next
    /// query leaves out the others.
    async fn check(
        &mut self,
        found: &IndexHits,
        limit: PageLimit,
        scope: &mut CallerSearchScope,
        cx: &RequestContext,
    ) -> Result<bool, Problem> {
        let page = found.hits.iter().take(limit.items());
        let new: Vec<_> =
            page.filter(|it| !self.results.contains_key(&it.place.id)).cloned().collect();
        self.results.append(&mut load(&new, cx).await?);
        let named = values(found, FACETS[1]).filter_map(|it| it.0.parse().ok());
        // The posts of a deleted account are removed page by page.
        let dropped: Vec<_> =
            new.into_iter().filter(|it| !self.results.contains_key(&it.place.id)).collect();
        let named =
            named.chain(keys::<Author, UserId, PostId>(&dropped).into_keys().map(|it| it.0));
        let named = named.chain(self.results.values().filter_map(|it| Some(it.0.share?.owner)));
        let named: BTreeSet<UserId> = named.filter(|it| !self.authors.contains_key(it)).collect();
        let profiles = cx.ask_many_recent(named.iter().map(|it| (*it, Profile {}))).await?;
        self.authors.extend(profiles.into_iter().flatten().map(|it| (it.user, it)));
        // A drive does not know that its owner is suspended.
        self.results
            .retain(|_, it| it.0.share.is_none_or(|it| self.authors.contains_key(&it.owner)));

        let before = (self.dropped.len(), scope.hidden.len());
        self.dropped.extend(dropped.iter().map(|it| it.place.id));
        scope.hidden.extend(named.into_iter().filter(|it| !self.authors.contains_key(it)));
        Ok(before == (self.dropped.len(), scope.hidden.len()))
    }

    fn facets(&self, found: &IndexHits) -> SearchFacets {
        let [kinds, authors, tags] = FACETS.map(|it| values(found, it));
        let kinds =
            kinds.filter_map(|(it, count)| Some(KindCount { kind: SearchKind::named(it)?, count }));
        let authors = authors.filter_map(|(it, count)| {
            Some(AuthorCount { author: self.authors.get(&it.parse().ok()?)?.clone(), count })
        });
        let tags = tags.filter_map(|(it, count)| Some(TagCount { tag: it.parse().ok()?, count }));
        SearchFacets {
            kinds: kinds.collect(),
            authors: authors.take(FACET_VALUES).collect(),
            tags: tags.take(FACET_VALUES).collect(),
        }
    }
}

/// The values of one facet, with their counts.
fn values<'a>(found: &'a IndexHits, facet: &'static str) -> impl Iterator<Item = (&'a str, u64)> {
    found.facets.iter().filter_map(move |(it, count)| Some((it.strip_prefix(facet)?, *count)))
}

// Scope of a search: the audiences that its caller is in, and the users who are hidden from the caller.
//
// It narrows hits and counts within the index, and is at most a second old. The owner of each hit has the last word.

/// The audiences that a caller may search, and the users who are hidden from the caller.
#[derive(Clone, Debug, Default)]
pub(super) struct CallerSearchScope {
    pub is_private_only: bool,
    pub readers: Vec<DocumentReaders>,
    pub followed: Vec<UserId>,
    pub hidden: Vec<UserId>,
}

pub(super) fn caller(cx: &RequestContext) -> Option<UserId> {
    if let Caller::Account(account) = cx.caller() { Some(UserId(*account)) } else { None }
}

impl CallerSearchScope {
    /// The scope of public content, without hidden users.
    pub(super) async fn public(cx: &RequestContext) -> Result<Self, Problem> {
        let Some(user) = caller(cx) else { return Ok(Self::default()) };
        let (hidden, followed) =
            ([(BlockerId(user), AllHidden {})], [(FollowerId(user), AllFollowed {})]);
        let (mut hidden, mut followed) =
            join(cx.ask_many_recent(hidden), cx.ask_many_recent(followed)).await?;
        let (hidden, followed) = (hidden.remove(0)?.users, followed.remove(0)?.users);
        Ok(Self { followed, hidden, ..Self::default() })
    }

    /// All that the caller may find.
    async fn whole(cx: &RequestContext) -> Result<Self, Problem> {
        let mut scope = Self::public(cx).await?;
        let Some(user) = caller(cx) else { return Ok(scope) };
        let inbox = [(ChatInboxId(user), ReadableConversations {})];
        let drive = [(DriveId(user), ReadableShares {})];
        let (mut inboxes, mut drives) =
            join(cx.ask_many_recent(inbox), cx.ask_many_recent(drive)).await?;
        let conversations = inboxes.remove(0)?.conversations;
        scope.readers.push(DocumentReaders::Account(user.0));
        scope.readers.extend(scope.followed.iter().map(|it| DocumentReaders::FollowersOf(it.0)));
        scope.readers.extend(conversations.iter().map(|it| DocumentReaders::MembersOf(it.0)));

        let ShareIds { shares, needs_labels } = drives.remove(0)?;
        if needs_labels {
            cx.gather(&DriveId(user), LabelShares {});
        }
        scope.readers.extend(shares.iter().map(|it| DocumentReaders::MembersOf(it.0)));
        Ok(scope)
    }

    /// One conversation, which the caller has to read.
    async fn conversation(of: ConversationId, cx: &RequestContext) -> Result<Self, Problem> {
        cx.account()?;
        let limit = 1.try_into().expect("a page may have one item");
        cx.ask(&of, &PageMessages { cursor: None, is_forward: false, thread: None, limit }).await?;
        let readers = vec![DocumentReaders::MembersOf(of.0)];
        Ok(Self { is_private_only: true, readers, ..Self::public(cx).await? })
    }

    /// Runs a query on the public entries and on the private ones, as far as they are in the scope.
    pub(super) async fn ask(
        &self,
        query: IndexQuery,
        cx: &RequestContext,
    ) -> Result<IndexHits, Problem> {
        ask_index(VIEW, &self.queries(query), cx).await
    }

    /// The queries that [`Self::ask`] runs.
    fn queries(&self, mut public: IndexQuery) -> IndexQueries {
        if !self.hidden.is_empty() {
            public
                .excluded
                .push(EntryMatcher::any(self.hidden.iter().map(|it| IndexKeyword::Author(it.0))));
        }
        if self.readers.is_empty() && !self.is_private_only {
            return IndexQueries(vec![public]);
        }
        // The index does not know whether the author of a message is suspended: its facets name whom to check.
        let mut private = IndexQuery { is_private: true, has_facets: true, ..public.clone() };
        if !probe::mutant!(SearchUnscoped) {
            private.required.push(
                EntryMatcher::any(self.readers.iter().copied().map(IndexKeyword::Readers)).into(),
            );
        }
        let public = (!self.is_private_only).then_some(public);
        IndexQueries(public.into_iter().chain([private]).collect())
    }
}

async fn ask_index<A: Data>(
    view: &'static str,
    queries: &IndexQueries,
    cx: &RequestContext,
) -> Result<A, Problem> {
    Ok(cx.ask_view(view, queries).await?.ok_or(SearchError::Unavailable)?)
}
