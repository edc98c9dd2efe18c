//! Sparse queries: one query to many entities, of which nearly all give the same answer.

use crate::operation::ASKED_MAX;
use crate::release::encoded_request;
use crate::{Data, Id, Kind, Problem, Query, Release, RequestContext, data};

/// Name of the gateway's view that answers a [`SparseQuery`] with [`UnusualIds`].
pub const SPARSE_VIEW: &str = "sparse";

/// Asks which of some entities do not give the usual answer.
#[data]
pub struct SparseQuery {
    /// What each of them is asked.
    pub question: SparseQuestion,
    /// Their keys.
    pub ids: Vec<Id>,
}

/// A query with its usual answer.
#[data]
pub struct SparseQuestion {
    /// The kind that answers.
    pub kind: u16,
    /// Tag of the query.
    pub tag: u16,
    /// The encoded query.
    pub body: Vec<u8>,
    /// The encoded reply of most entities.
    pub usual: Vec<u8>,
}

/// The answer to a [`SparseQuery`].
#[data]
pub struct UnusualIds {
    /// In any order.
    pub ids: Vec<Id>,
}

/// Leaves out of up to [`ASKED_MAX`] entities those whose reply to a query is known to be `usual`. The key of their kind
/// must be an [`Id`], or wrap one.
///
/// What is known is as recent as with [`RequestContext::ask_many_recent`], which the caller uses for the rest. An entity
/// that is left out costs no request, copy or decoding.
pub async fn unusual_ids<Q: Query>(
    ids: &[Id],
    query: &Q,
    usual: &Q::Reply,
    cx: &RequestContext,
) -> Result<Vec<Id>, Problem> {
    assert!(ids.len() <= ASKED_MAX, "{} questions in one step", ids.len());
    let (body, usual) = (encoded_request(query).to_vec(), usual.encoded(Release::NEWEST).to_vec());
    let question = SparseQuestion { kind: Q::Kind::TAG, tag: Q::TAG, body, usual };
    let asked = SparseQuery { question, ids: ids.to_vec() };
    let answer = cx.ask_view::<_, UnusualIds>(SPARSE_VIEW, &asked).await?;
    Ok(answer.map_or(asked.ids, |it| it.ids))
}
