//! Reply handles: deliver the answer of a shard to the caller of a request, and log slow and failed
//! requests.

use std::sync::Arc;
use std::time::Duration;

use cluster::request::{ShardFailure, ShardResponse, Trace};
use cluster::slots::ShardId;
use entity::Time;
use tasks::Shared;

/// Answers slower than this are logged.
const SLOW: Duration = Duration::from_secs(1);

/// Receives the answers, in order, and the time of the shard.
type AnswersCallback = Box<dyn FnOnce(Vec<ShardResponse>, Time) + Send>;

/// Receives the answer to one request. If it is dropped without one, the outcome of the request is unknown.
pub struct ReplyHandle {
    together: Arc<Shared<RequestBatchReplies>>,
    at: usize,
    has_replied: bool,
}

/// Collects the answers to a batch of requests.
struct RequestBatchReplies {
    answers: Vec<ShardResponse>,
    unanswered: usize,
    time: Time,
    callback: Option<AnswersCallback>,
}

impl ReplyHandle {
    /// Makes a handle for each of `count` requests. Calls `callback` once, when all are answered.
    pub fn all(
        count: usize,
        callback: impl FnOnce(Vec<ShardResponse>, Time) + Send + 'static,
    ) -> impl Iterator<Item = Self> {
        if count == 0 {
            callback(Vec::new(), Time::default());
            return None.into_iter().flatten();
        }
        let answers = vec![ShardResponse::Failure(ShardFailure::Unknown); count];
        let (time, callback) = (Time::default(), Some(Box::new(callback) as AnswersCallback));
        let together = Arc::new(Shared::new(RequestBatchReplies {
            answers,
            unanswered: count,
            time,
            callback,
        }));
        let reply_handle =
            move |at| Self { together: Arc::clone(&together), at, has_replied: false };
        Some((0..count).map(reply_handle)).into_iter().flatten()
    }

    /// Sends the answer to the request.
    pub fn send(mut self, answer: ShardResponse, time: Time) {
        self.settle(answer, time);
    }

    fn settle(&mut self, answer: ShardResponse, time: Time) {
        self.has_replied = true;
        let last = self.together.with(|it| {
            it.answers[self.at] = answer;
            it.time = it.time.max(time);
            it.unanswered -= 1;
            let callback = it.callback.take_if(|_| it.unanswered == 0)?;
            Some((callback, std::mem::take(&mut it.answers), it.time))
        });
        if let Some((callback, answers, time)) = last {
            callback(answers, time);
        }
    }
}

impl Drop for ReplyHandle {
    fn drop(&mut self) {
        if !self.has_replied {
            self.settle(ShardResponse::Failure(ShardFailure::Unknown), Time::default());
        }
    }
}

/// Logs the outcome of every request, on the leader of its shard. Only slow ones, and failures that concern operators,
/// are above the debug level.
pub(crate) fn log(shard: ShardId, trace: Trace, answer: &ShardResponse, took: Duration) {
    let shard = shard.0;
    match answer {
        ShardResponse::Failure(failure) if failure.is_for_people() => {
            tracing::warn!(%trace, shard, ?took, %failure, "request failed");
        }
        ShardResponse::Failure(failure) => {
            tracing::debug!(%trace, shard, ?took, %failure, "request not answered");
        }
        ShardResponse::Outcome(_) if took >= SLOW => {
            tracing::info!(%trace, shard, ?took, "slow request");
        }
        ShardResponse::Outcome(_) => tracing::debug!(%trace, shard, ?took, "request answered"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_of_requests_is_answered_once() {
        let received = Arc::new(Shared::new(Vec::new()));
        let callback = |received: &Arc<Shared<Vec<_>>>| {
            let received = Arc::clone(received);
            move |answers, time| received.with(|it| it.push((answers, time)))
        };
        let mut reply_handles = ReplyHandle::all(3, callback(&received));
        let (first, second) = (reply_handles.next().unwrap(), reply_handles.next().unwrap());
        let [moved, full, unknown] =
            [ShardFailure::Moved, ShardFailure::Overloaded, ShardFailure::Unknown]
                .map(ShardResponse::Failure);
        second.send(full.clone(), Time(7));
        first.send(moved.clone(), Time(5));
        assert!(received.with(|it| it.is_empty()));
        drop(reply_handles.next());
        assert_eq!(received.with(std::mem::take), [(vec![moved, full, unknown], Time(7))]);
        assert!(ReplyHandle::all(0, callback(&received)).next().is_none());
        assert_eq!(received.with(std::mem::take), [(vec![], Time::default())]);
    }
}
