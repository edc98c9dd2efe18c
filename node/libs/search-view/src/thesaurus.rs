//! The node's copy of the thesaurus, with which searches go on while the shard of that entity is unavailable.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use entity::{Data, Release};
use runtime::calls::ask_recent;
use search::search::api::{ReadThesaurus, SynonymTokens, ThesaurusId};
use tasks::Moment;

use crate::view::SearchView;

/// Longest time that a search waits for the entity.
const TIMEOUT: Duration = Duration::from_secs(1);

/// After a failure, only one search in this time asks the entity.
const RETRY_PERIOD: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct ThesaurusCopy {
    /// The last answer; empty before the first.
    encoded: Vec<u8>,
    /// When the entity is asked again, if the last read has failed.
    retry_at: Option<Moment>,
}

/// Answers an operation of this node; with no bytes if the entity has never answered.
pub(crate) async fn answer(view: Arc<SearchView>, _: Bytes) -> Vec<u8> {
    if view.may_have_release_3() {
        return SynonymTokens { lines: String::new() }.encoded(Release::NEWEST).into();
    }
    let now = view.context().now();
    let is_due = view.thesaurus.with(|it| {
        let is_due = it.retry_at.is_none_or(|at| at <= now);
        it.retry_at = it.retry_at.map(|at| if is_due { now + RETRY_PERIOD } else { at });
        is_due
    });
    if is_due {
        let answers = tokio::select! {
            biased;
            read = ask_recent(&view.client, [(ThesaurusId::ONLY, ReadThesaurus {})]) => read.ok(),
            () = view.context().sleep(TIMEOUT) => None,
        };
        let read = answers.and_then(|mut it| it.pop()?.ok()).map(|it| it.encoded(Release::NEWEST));
        view.thesaurus.with(|it| match read {
            Some(encoded) => *it = ThesaurusCopy { encoded: encoded.into(), retry_at: None },
            None => it.retry_at = Some(view.context().now() + RETRY_PERIOD),
        });
    }
    view.thesaurus.with(|it| it.encoded.clone())
}
