//! The node's copy of the thesaurus, with which searches go on while the shard of that entity is unavailable.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use entity::{Data, Release};
use runtime::calls::ask_recent;
use search::search::api::{ReadThesaurus, SynonymTokens, ThesaurusId};
use search::search::index::HitsOrSynonyms;
use tasks::Moment;

use crate::aggregator;
use crate::view::SearchView;

/// Longest time that a search waits for the entity.
const TIMEOUT: Duration = Duration::from_secs(1);

/// After a failure, only one search in this time asks the entity.
const RETRY_PERIOD: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct ThesaurusCopy {
    /// The last answer; none before the first.
    tokens: Option<SynonymTokens>,
    /// When the entity is asked again, if the last read has failed.
    retry_at: Option<Moment>,
}

/// Answers an operation of this node; with no bytes if its queries were run, and no shard has answered.
pub(crate) async fn answer(view: Arc<SearchView>, question: Bytes) -> Vec<u8> {
    let synonyms = current(&view).await;
    let answer = if synonyms.as_ref().is_some_and(|it| it.lines.is_empty()) {
        aggregator::search(&view, &question).await.map(HitsOrSynonyms::Hits)
    } else {
        Some(HitsOrSynonyms::Synonyms(synonyms))
    };
    answer.map_or_default(|it| it.encoded(Release::NEWEST).into())
}

/// The thesaurus, or its last copy. None if the entity has never answered.
async fn current(view: &SearchView) -> Option<SynonymTokens> {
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
        let read = answers.and_then(|mut it| it.pop()?.ok());
        view.thesaurus.with(|it| match read {
            Some(tokens) => *it = ThesaurusCopy { tokens: Some(tokens), retry_at: None },
            None => it.retry_at = Some(view.context().now() + RETRY_PERIOD),
        });
    }
    view.thesaurus.with(|it| it.tokens.clone())
}
