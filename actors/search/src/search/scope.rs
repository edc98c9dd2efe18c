//! Scope of a search: the audiences that its caller is in, and the users who are hidden from the caller.
//!
//! It narrows hits and counts within the index, and is at most a second old. The owner of each hit has the last word.

use base::accounts::api::UserId;
use chat::chat::api::{ChatInboxId, ConversationId, PageMessages, ReadableConversations};
use drive::drive::api::{DriveId, LabelShares, ReadableShares, ShareIds};
use entity::search::Readers;
use entity::{Caller, Data, Operating, Stop};
use social::blocks::api::{AllHidden, BlockerId};
use social::follows::api::{AllFollowed, FollowerId};

use crate::search::api::SearchError;
use crate::search::index::{Hits, IndexQueries, IndexQuery, Keyword, Matcher, VIEW};

/// The audiences that a caller may search, and the users who are hidden from the caller.
#[derive(Clone, Debug, Default)]
pub(super) struct CallerSearchScope {
    pub is_private_only: bool,
    pub readers: Vec<Readers>,
    pub followed: Vec<UserId>,
    pub hidden: Vec<UserId>,
}

/// The calling account.
pub(super) fn caller(cx: &Operating<'_>) -> Option<UserId> {
    if let Caller::Account(account) = cx.caller() { Some(UserId(*account)) } else { None }
}

impl CallerSearchScope {
    /// The scope of public content, without hidden users.
    pub(super) fn public(cx: &mut Operating<'_>) -> Result<Self, Stop> {
        let Some(user) = caller(cx) else { return Ok(Self::default()) };
        let (hidden, followed) =
            ([(BlockerId(user), AllHidden {})], [(FollowerId(user), AllFollowed {})]);
        let (mut hidden, mut followed) = cx.ask_both_recent(hidden, followed)?;
        let (hidden, followed) = (hidden.remove(0)?.users, followed.remove(0)?.users);
        Ok(Self { followed, hidden, ..Self::default() })
    }

    /// All that the caller may find.
    pub(super) fn whole(cx: &mut Operating<'_>) -> Result<Self, Stop> {
        let mut scope = Self::public(cx)?;
        let Some(user) = caller(cx) else { return Ok(scope) };
        let inbox = [(ChatInboxId(user), ReadableConversations {})];
        let drive = [(DriveId(user), ReadableShares {})];
        let (mut inboxes, mut drives) = cx.ask_both_recent(inbox, drive)?;
        let conversations = inboxes.remove(0)?.conversations;
        scope.readers.push(Readers::Account(user.0));
        scope.readers.extend(scope.followed.iter().map(|it| Readers::FollowersOf(it.0)));
        scope.readers.extend(conversations.iter().map(|it| Readers::MembersOf(it.0)));

        let ShareIds { shares, needs_labels } = drives.remove(0)?;
        if needs_labels {
            cx.gather(&DriveId(user), LabelShares {});
        }
        scope.readers.extend(shares.iter().map(|it| Readers::MembersOf(it.0)));
        Ok(scope)
    }

    /// One conversation, which the caller has to read.
    pub(super) fn conversation(of: ConversationId, cx: &mut Operating<'_>) -> Result<Self, Stop> {
        cx.account()?;
        let limit = 1.try_into().expect("a page may have one item");
        cx.ask(&of, &PageMessages { cursor: None, is_forward: false, thread: None, limit })??;
        let readers = vec![Readers::MembersOf(of.0)];
        Ok(Self { is_private_only: true, readers, ..Self::public(cx)? })
    }

    /// Runs a query on the public entries and on the private ones, as far as they are in the scope.
    pub(super) fn ask(&self, query: &IndexQuery, cx: &mut Operating<'_>) -> Result<Hits, Stop> {
        ask_index(VIEW, || self.queries(query.clone()), cx)
    }

    /// The queries that [`Self::ask`] runs.
    pub(super) fn queries(&self, mut public: IndexQuery) -> IndexQueries {
        if !self.hidden.is_empty() {
            public.excluded.push(Matcher::any(self.hidden.iter().map(|it| Keyword::Author(it.0))));
        }
        if self.readers.is_empty() && !self.is_private_only {
            return IndexQueries(vec![public]);
        }
        // The index does not know whether the author of a message is suspended: its facets name whom to check.
        let mut private = IndexQuery { is_private: true, has_facets: true, ..public.clone() };
        if !probe::mutant!(SearchUnscoped) {
            private
                .required
                .push(Matcher::any(self.readers.iter().copied().map(Keyword::Readers)).into());
        }
        let public = (!self.is_private_only).then_some(public);
        IndexQueries(public.into_iter().chain([private]).collect())
    }
}

/// Asks a view of the index. The queries are built once, however often the operation runs again.
pub(super) fn ask_index<A: Data>(
    view: &'static str,
    queries: impl FnOnce() -> IndexQueries,
    cx: &mut Operating<'_>,
) -> Result<A, Stop> {
    Ok(cx.ask_view(view, queries)?.ok_or(SearchError::Unavailable)?)
}
