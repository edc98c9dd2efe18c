//! The simulated network for requests, answers and envelopes.

use cluster::executor::ExecutorInput;
use workload::chance::Probability;

use super::cluster::{ExecutorWorld, shard_id};
use super::event::{InFlightMessage, WorldEvent};

impl ExecutorWorld {
    /// Sends a message, which may be lost, duplicated or delayed.
    pub(super) fn send(&mut self, message: &InFlightMessage) {
        let mut ends = message.ends().into_iter().flatten();
        let is_cut = ends.any(|end| self.shards[end].cut_until > self.now);
        let is_lost = self.net.hits(self.faults.loss);
        let is_twice = self.net.hits(self.faults.duplicate);
        self.counts.faults += u64::from(is_lost) + u64::from(is_twice);
        for copy in 0..=u8::from(is_twice) {
            // Duplicates are often very late, as if they had been stuck.
            let is_late =
                self.net.hits(if copy == 0 { self.faults.late } else { Probability(200_000) });
            let longest = if is_late { 30_000_000 } else { self.faults.delay_micros };
            let at = self.now + self.net.duration(50..=50 + longest);
            if !is_cut && !is_lost {
                self.agenda.plan(at, WorldEvent::Arrive(message.clone()));
            }
        }
    }

    /// Delivers a message.
    pub(super) fn arrive(&mut self, message: InFlightMessage) {
        match message {
            InFlightMessage::Request { to, ticket, request } => {
                if let Some(seat) = self.addressee(to) {
                    self.shards[to].request(seat, ticket, request);
                    self.step_soon(to);
                }
            }
            InFlightMessage::Envelope { to, envelope, .. } => {
                self.input(to, ExecutorInput::Envelope(envelope));
            }
            InFlightMessage::Acknowledged { from, to, number } => {
                let by = shard_id(from);
                self.input(to, ExecutorInput::Acknowledged { incarnation: 1, by, number });
            }
            InFlightMessage::Answer { ticket, answer, .. } => self.learn(ticket, answer),
        }
    }

    fn input(&mut self, shard: usize, input: ExecutorInput) {
        let seat = self.addressee(shard);
        if let Some(life) = seat.and_then(|seat| self.shards[shard].life(seat)) {
            life.executor.input(input);
            self.step_soon(shard);
        }
    }

    /// Picks the receiver: usually the shard's newest executor, sometimes a deposed one.
    fn addressee(&mut self, shard: usize) -> Option<u32> {
        let lives = &self.shards[shard].lives;
        let old = self.net.hits(Probability(300_000)) && lives.len() > 1;
        let place =
            if old { self.net.index(lives.len() - 1) } else { lives.len().checked_sub(1)? };
        lives.get(place).map(|life| life.seat)
    }
}
