//! Typed requests to entities. Workers and the node's own tasks make them as the operator.

use cluster::request::{Answer, Failure, Trace, Verb};
use entity::operation::Request;
use entity::registry::Outcome;
use entity::{Address, Caller, Command, Data, Key, Kind, Never, Problem, Query, Refusal, Release};

use crate::client::Client;
use crate::router::{ATTEMPT_TIMEOUT, Router};

/// Sends a command, with retries for some seconds.
///
/// # Errors
///
/// Why there is no answer; the entity's refusal is the inner result.
pub async fn call<C: Command>(
    client: &Client,
    to: &<C::Kind as Kind>::Key,
    command: &C,
) -> Result<Result<C::Reply, C::Error>, Failure> {
    call_as(client, Caller::Operator, to, command).await
}

/// Sends a command for a caller.
pub async fn call_as<C: Command>(
    client: &Client,
    caller: Caller,
    to: &<C::Kind as Kind>::Key,
    command: &C,
) -> Result<Result<C::Reply, C::Error>, Failure> {
    let request = request::<C::Kind>(to, C::TAG, command);
    decode(client.command(caller, None, request).await)
}

/// Sends a query.
pub async fn ask<Q: Query>(
    client: &Client,
    of: &<Q::Kind as Kind>::Key,
    query: &Q,
) -> Result<Result<Q::Reply, Q::Error>, Failure> {
    ask_as(client, Caller::Operator, of, query).await
}

/// Sends a query for a caller.
pub async fn ask_as<Q: Query>(
    client: &Client,
    caller: Caller,
    of: &<Q::Kind as Kind>::Key,
    query: &Q,
) -> Result<Result<Q::Reply, Q::Error>, Failure> {
    let request = request::<Q::Kind>(of, Q::TAG, query);
    let answer = client.ask(caller, vec![request]).await.pop();
    decode(answer.unwrap_or(Answer::Failure(Failure::Unknown)))
}

/// Queries many entities of a kind at once. The answers are in order, each at most a second old.
///
/// # Errors
///
/// See [`call`]; the first failure is returned.
pub async fn ask_recent<Q: Query>(
    client: &Client,
    asked: impl IntoIterator<Item = (<Q::Kind as Kind>::Key, Q)>,
) -> Result<Vec<Result<Q::Reply, Q::Error>>, Failure> {
    let asked = asked.into_iter().map(|(of, query)| request::<Q::Kind>(&of, Q::TAG, &query));
    let answers = client.ask_recent(Caller::Operator, asked.collect()).await;
    answers.into_iter().map(decode).collect()
}

/// Queries a shard or the meta group, for the node's own tasks, which have no client. None after a timeout of one
/// second.
pub(crate) async fn ask_directly<Q: Query<Error = Never>>(
    router: &Router,
    of: &<Q::Kind as Kind>::Key,
    query: &Q,
) -> Option<Q::Reply> {
    let Request { to, tag, body } = request::<Q::Kind>(of, Q::TAG, query);
    let (shard, deadline) =
        (router.shard_for(&to).ok()?, router.peers().context().now() + ATTEMPT_TIMEOUT);
    let (caller, verb, trace) = (Caller::Operator, Verb::Query, Trace::default());
    let request = cluster::request::Request { to, caller, verb, tag, body, trace };
    decode::<_, Never>(router.ask(shard, vec![request], deadline).await.pop()?).ok()?.ok()
}

/// The reply of a [`call`] or an [`ask`].
///
/// # Errors
///
/// The problem of its failure or its refusal.
pub fn reply<T, E: Refusal>(outcome: Result<Result<T, E>, Failure>) -> Result<T, Problem> {
    outcome.map_err(|it| it.problem())?.map_err(|it| it.problem())
}

pub fn address<K: Kind>(key: &K::Key) -> Address {
    Address { kind: K::TAG, key: key.to_bytes() }
}

fn request<K: Kind>(key: &K::Key, tag: u16, body: &impl Data) -> Request {
    Request { to: address::<K>(key), tag, body: body.encoded(Release::NEWEST) }
}

fn decode<R: Data, E: Data>(answer: Answer) -> Result<Result<R, E>, Failure> {
    let unreadable = |_| Failure::Unreadable;
    match answer {
        Answer::Outcome(Outcome::Reply(bytes)) => R::decode(&bytes).map(Ok).map_err(unreadable),
        Answer::Outcome(Outcome::Refusal(bytes)) => E::decode(&bytes).map(Err).map_err(unreadable),
        Answer::Failure(failure) => Err(failure),
    }
}
