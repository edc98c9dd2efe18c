//! Pending answers. For linearizability, an answer waits until all state that it read is durable, and until the
//! activation is known to have been current when the request arrived.

use std::collections::VecDeque;

use crate::request::Answer;

/// An answer that is computed but not yet released.
#[derive(Debug)]
pub(super) struct PendingAnswer {
    pub(super) ticket: u64,
    pub(super) answer: Answer,
    /// Whether the answer reports an effect of its own, whose outcome is unknown until it is
    /// released.
    pub(super) effect: bool,
}

/// Answers that wait for a barrier, or for the commit of a record that was proposed after their request arrived.
#[derive(Debug, Default)]
pub(super) struct PendingAnswers {
    /// By the record that must commit first, in ascending order.
    by_record: VecDeque<(u64, PendingAnswer)>,
    /// The barrier that is under way, and the answers it covers, each with the last record that it saw.
    under_way: Option<(u64, Vec<(u64, PendingAnswer)>)>,
    /// Answers for the next barrier. A barrier proves nothing about requests that arrived after it began.
    next_barrier: Vec<(u64, PendingAnswer)>,
}

impl PendingAnswers {
    /// Holds an answer back until the record `sequence` has committed.
    pub(super) fn after(&mut self, sequence: u64, waiting: PendingAnswer) {
        let place = self.by_record.partition_point(|(record, _)| *record <= sequence);
        self.by_record.insert(place, (sequence, waiting));
    }

    /// Holds an answer back until a barrier that begins later has held. It has seen the record `sequence`, which may
    /// be in flight.
    pub(super) fn after_barrier(&mut self, sequence: u64, waiting: PendingAnswer) {
        self.next_barrier.push((sequence, waiting));
    }

    /// Takes the answers that the commit of `sequence` releases.
    pub(super) fn committed(&mut self, sequence: u64) -> impl Iterator<Item = PendingAnswer> {
        let count = self.by_record.partition_point(|(record, _)| *record <= sequence);
        self.by_record.drain(..count).map(|(_, waiting)| waiting)
    }

    /// Whether a barrier has to begin.
    pub(super) fn wants_barrier(&self) -> bool {
        self.under_way.is_none() && !self.next_barrier.is_empty()
    }

    /// A barrier begins: it covers all that wait for one.
    pub(super) fn begin_barrier(&mut self, ticket: u64) {
        self.under_way = Some((ticket, std::mem::take(&mut self.next_barrier)));
    }

    /// Whether a barrier is the one under way.
    pub(super) fn awaits(&self, ticket: u64) -> bool {
        self.under_way.as_ref().is_some_and(|(under_way, _)| *under_way == ticket)
    }

    /// Takes the answers of the barrier that has just held. Each may be released once the record that it read has
    /// committed.
    pub(super) fn barrier_held(&mut self) -> Vec<(u64, PendingAnswer)> {
        self.under_way.take().map_or_default(|(_, covered)| covered)
    }

    /// Takes all answers, each with the sequence number of the record that it waits for, if any.
    pub(super) fn drain(&mut self) -> Vec<(Option<u64>, PendingAnswer)> {
        let by_record = self.by_record.drain(..).map(|(sequence, it)| (Some(sequence), it));
        let under_way = self.under_way.take().map_or_default(|(_, covered)| covered);
        let by_barrier = under_way.into_iter().chain(self.next_barrier.drain(..));
        by_record.chain(by_barrier.map(|(_, it)| (None, it))).collect()
    }
}
