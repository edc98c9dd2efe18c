//! Answers that are too long for a message. The leader holds their bytes, and the node that has asked pulls them in parts,
//! on the lane of bulk data.

use std::collections::BTreeMap;
use std::mem::take;
use std::time::Duration;

use bytes::Bytes;
use cluster::request::{Answer, Failure};
use cluster::transport::{Lane, NodeId};
use entity::limits::ANSWER_BYTES_MAX;
use entity::registry::Outcome;
use entity::{Time, data};
use futures::{StreamExt, TryStreamExt, stream};
use raft::peers::{NoAnswer, PeerRequest, Topic};
use tasks::Shared;

use crate::router::Router;
use crate::wire::{Message, Reply};

/// Most bytes of the answers in one message.
const INLINE_BYTES_MAX: usize = 2 * ANSWER_BYTES_MAX;

/// A node that holds so many bytes takes no further long answers.
const HELD_BYTES_MAX: usize = 1 << 30;

/// Bytes of a part.
const PART_BYTES: usize = 256 << 10;

/// Parts that are on their way at once.
const PARTS_AT_ONCE: usize = 4;

/// Timeout for a part, and how often it is asked for.
const PART_TIMEOUT: Duration = Duration::from_secs(2);
const PART_ATTEMPTS: u32 = 3;

const ANSWER_PART_LANE: Lane = Lane::bulk(0);

/// Buffered answers by [`LongAnswerHandle::id`], and whether a part was requested recently.
pub(crate) type HeldAnswers = Shared<BTreeMap<u64, (Vec<Bytes>, bool)>>;

/// Handle of answers that the leader buffers for pulling.
#[data]
pub struct LongAnswerHandle {
    id: u64,
    /// The length of each outcome.
    lengths: Vec<u32>,
}

/// Request for one part of buffered answers.
#[data]
#[derive(Copy)]
pub struct AnswerPart {
    id: u64,
    outcome: u32,
    offset: u32,
}

impl Router {
    /// The reply that carries answers to another node.
    pub(crate) fn reply_with(&self, mut answers: Vec<Answer>, time: Time) -> Reply {
        let bytes: usize = outcomes(&mut answers).map(|it| it.len()).sum();
        if bytes <= INLINE_BYTES_MAX {
            return Reply::Answers(answers, time);
        }
        let (router, id) = (self.clone(), self.peers().context().seed());
        let held: Vec<_> = outcomes(&mut answers).map(|it| it.slice(..)).collect();
        let lengths =
            held.iter().map(|it| it.len().try_into().expect("within the limit")).collect();
        let is_held = self.held_answers().with(|all| {
            let total: usize = all.values().flat_map(|it| &it.0).map(Bytes::len).sum();
            if total < HELD_BYTES_MAX {
                all.insert(id, (held, true));
            }
            total < HELD_BYTES_MAX
        });
        if !is_held {
            drop_longest(&mut answers);
            return Reply::Answers(answers, time);
        }
        outcomes(&mut answers).for_each(Bytes::clear);
        // The other node may have gone.
        self.peers().context().spawn(async move {
            while router
                .held_answers()
                .with(|all| all.get_mut(&id).is_some_and(|it| take(&mut it.1)))
            {
                router.peers().context().sleep(PART_ATTEMPTS * PART_TIMEOUT).await;
            }
            router.held_answers().with(|all| all.remove(&id));
        });
        Reply::Held(answers, time, LongAnswerHandle { id, lengths })
    }

    /// Answers a [`Message::Part`]. What is not held any more is empty.
    pub(crate) fn send_part(&self, part: AnswerPart, question: Option<PeerRequest>) {
        let Some(question) = question else {
            return drop(self.held_answers().with(|all| all.remove(&part.id)));
        };
        let outcome = self.held_answers().with(|all| {
            let (outcomes, is_used) = all.get_mut(&part.id)?;
            *is_used = true;
            outcomes.get(part.outcome as usize).cloned()
        });
        let rest =
            outcome.as_ref().and_then(|it| it.get(part.offset as usize..)).unwrap_or_default();
        self.peers().answer(question, &rest[..rest.len().min(PART_BYTES)]);
    }

    /// Pulls the bytes of answers from the node that buffers them.
    pub(crate) async fn pull(
        &self,
        node: NodeId,
        mut answers: Vec<Answer>,
        LongAnswerHandle { id, lengths }: LongAnswerHandle,
    ) -> Result<Vec<Answer>, NoAnswer> {
        let mut wanted = Vec::new();
        for (outcome, length) in (0..).zip(&lengths) {
            wanted.extend((0..*length).step_by(PART_BYTES).map(|offset| AnswerPart {
                id,
                outcome,
                offset,
            }));
        }
        let mut pulled: Vec<_> =
            lengths.iter().map(|it| Vec::with_capacity(*it as usize)).collect();
        let parts = stream::iter(wanted).map(|it| self.pull_part(node, it)).buffered(PARTS_AT_ONCE);
        let ended = parts
            .map_ok(|(outcome, bytes)| pulled[outcome as usize].extend_from_slice(&bytes))
            .try_collect::<()>()
            .await;
        let done = Message::Part(AnswerPart { id, outcome: 0, offset: 0 });
        self.peers().notify(node, ANSWER_PART_LANE, Topic::Node, &done.encode());
        outcomes(&mut answers).zip(pulled).for_each(|(to, bytes)| *to = bytes.into());
        ended.map(|()| answers)
    }

    async fn pull_part(&self, node: NodeId, part: AnswerPart) -> Result<(u32, Bytes), NoAnswer> {
        let message = Message::Part(part).encode();
        for _ in 0..PART_ATTEMPTS {
            match self
                .peers()
                .ask(node, ANSWER_PART_LANE, PART_TIMEOUT, Topic::Node, &message)
                .await
            {
                Ok(bytes) if !bytes.is_empty() => return Ok((part.outcome, bytes)),
                Err(NoAnswer) if !self.is_down(node) => {}
                Ok(_) | Err(NoAnswer) => break,
            }
        }
        Err(NoAnswer)
    }
}

/// Keeps the shortest answers that fit into a message. The asking node retries the others.
fn drop_longest(answers: &mut [Answer]) {
    let length = |answer: &Answer| match answer {
        Answer::Outcome(outcome) => outcome.bytes().len(),
        Answer::Failure(_) => 0,
    };
    let mut by_length: Vec<_> = answers.iter_mut().map(|it| (length(it), it)).collect();
    by_length.sort_by_key(|it| it.0);
    let mut total = 0;
    for (bytes, answer) in by_length {
        total += bytes;
        if total > INLINE_BYTES_MAX {
            // A command has committed, and `Overloaded` would say that nothing has happened.
            *answer = Answer::Failure(Failure::Unknown);
        }
    }
}

fn outcomes(answers: &mut [Answer]) -> impl Iterator<Item = &mut Bytes> {
    answers.iter_mut().filter_map(|it| match it {
        Answer::Outcome(Outcome::Reply(bytes) | Outcome::Refusal(bytes)) => Some(bytes),
        Answer::Failure(_) => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_node_drops_only_the_answers_that_do_not_fit() {
        let reply = |bytes: usize| Answer::Outcome(Outcome::Reply(vec![0_u8; bytes].into()));
        let [moved, unknown] = [Failure::Moved, Failure::Unknown].map(Answer::Failure);
        let mut answers =
            [reply(INLINE_BYTES_MAX), reply(2), moved.clone(), reply(ANSWER_BYTES_MAX)];
        drop_longest(&mut answers);
        assert_eq!(answers, [unknown, reply(2), moved, reply(ANSWER_BYTES_MAX)]);
    }
}
