//! Back-pressure by the lag of a link: the time that its receiver needs for the messages that wait.
//!
//! The sender estimates the lag from the pace of acknowledgements. A command that adds to a lagging link gets its reply
//! late, which slows callers that wait for replies, and is refused if the lag grows nevertheless. Messages and wake-ups
//! never wait for a lag, so cycles of them cannot deadlock.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use entity::Time;
use entity::transaction::EntityMessage;

use super::commands::PendingAnswer;
use super::shard::Executor;
use crate::envelope::Parcel;
use crate::limits::{LINK_LAG_HARD, LINK_LAG_SOFT, LINK_SILENCE, REPLY_DELAY_MAX};
use crate::request::ShardResponse;

/// Time over which the pace of a receiver is measured.
const SAMPLE_TIME: Duration = Duration::from_millis(250);

/// Most time between two acknowledgements that a sample counts, so that a quick failover is not taken for slowness.
const SAMPLE_GAP_MAX: Duration = Duration::from_millis(125);

/// An estimate is at most this many times the wait that was observed: a link that had little to do has not shown its pace.
const WAIT_FACTOR: u32 = 3;

/// Longest round trip. An envelope that took longer has waited through an outage or behind a backlog.
const ROUND_TRIP_MAX: Duration = Duration::from_secs(2);

/// One in so many handled messages reduces the backlog of an outage, even if commands could use the whole link.
const CATCH_UP_SHARE: usize = 4;

/// Interval at which delayed replies are checked.
const CHECK_PERIOD: Duration = Duration::from_millis(20);

/// Most messages of each sender that count against a single message, so that a user's own large fan-out is not enough
/// to keep them from blocking another.
const SINGLE_SHARE_MAX: usize = 256;

/// Fewest counted messages that get a single message refused. With fewer, the receiver has stalled and is not flooded.
const SINGLE_BACKLOG_MIN: usize = 1_024;

/// Powers of two up to more messages than an outbox holds.
const LEVELS: usize = 24;

/// Checksum of the key of a sending entity. Entities with the same key are one sender, like an author and its fan-out.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) struct SenderHash(u32);

impl SenderHash {
    pub(super) fn of(key: &[u8]) -> Self {
        Self(crc32c::crc32c(key))
    }
}

impl Executor {
    /// Whether one of a command's messages would go to a link that is above [`LINK_LAG_HARD`] for its sender.
    pub(super) fn exceeds_lag(&self, sender: SenderHash, messages: &[EntityMessage]) -> bool {
        self.outbox.lagging(LINK_LAG_HARD, self.now).any(|(to, link)| {
            let targets = messages.iter().flat_map(|it| &it.targets);
            let added = targets.filter(|it| self.setup.directory.shard_of(it) == to).count();
            link.refuses(sender, added)
        })
    }

    /// Sends an answer whose record has committed, or delays it while the messages of its entity lag.
    pub(super) fn answer_or_delay(&mut self, waiting: PendingAnswer) {
        let PendingAnswer { ticket, answer, sender, .. } = waiting;
        if let Some(sender) = sender
            && self.is_lagging(sender)
            && self.delayed.replies.len() < self.setup.knobs.queue_max
        {
            self.delayed.replies.push(DelayedReply { ticket, answer, sender, since: self.now });
        } else {
            self.answer(ticket, answer);
        }
    }

    /// Sends the delayed replies that need not wait any longer.
    pub(super) fn release_delayed(&mut self) {
        let (now, checked_at) = (self.now, self.delayed.checked_at);
        // A clock that stalls or was set back must not keep a reply.
        if self.delayed.replies.is_empty()
            || (checked_at..checked_at + CHECK_PERIOD).contains(&now)
                && self.outbox.lagging(LINK_LAG_SOFT, now).next().is_some()
        {
            return;
        }
        self.delayed.checked_at = now;
        for reply in std::mem::take(&mut self.delayed.replies) {
            let may_wait = (reply.since..reply.since + REPLY_DELAY_MAX).contains(&now);
            if may_wait && self.is_lagging(reply.sender) {
                self.delayed.replies.push(reply);
            } else {
                self.answer(reply.ticket, reply.answer);
            }
        }
    }

    /// Sends all delayed replies at the end of an activation. Their records have committed.
    pub(super) fn release_all_delayed(&mut self) {
        for reply in std::mem::take(&mut self.delayed.replies) {
            self.answer(reply.ticket, reply.answer);
        }
    }

    fn is_lagging(&self, sender: SenderHash) -> bool {
        let mut links = self.outbox.lagging(LINK_LAG_SOFT, self.now);
        links.any(|(_, link)| link.lag_for(sender, 0) > LINK_LAG_SOFT)
    }
}

/// The replies of committed commands that wait for a shorter lag, oldest first.
#[derive(Debug, Default)]
pub(super) struct DelayedReplies {
    replies: Vec<DelayedReply>,
    checked_at: Time,
}

#[derive(Debug)]
struct DelayedReply {
    ticket: u64,
    answer: ShardResponse,
    sender: SenderHash,
    since: Time,
}

impl DelayedReplies {
    pub(super) fn next_check(&self) -> Option<Time> {
        (!self.replies.is_empty()).then(|| self.checked_at + CHECK_PERIOD)
    }
}

/// Estimates the lag of one outbound link.
#[derive(Debug, Default)]
pub(super) struct LagMeter {
    /// The unacknowledged envelopes that this activation has made, in order.
    envelopes: VecDeque<MeteredEnvelope>,
    backlog: SenderBacklog,
    /// Messages that do not count as lag, because so many have gathered during an outage.
    excused: usize,
    /// Time of the last acknowledgement, or of the first envelope after the link was empty.
    heard_at: Time,
    /// Age of the oldest envelope at the last acknowledgement. It does not grow while the receiver is down.
    waited: Duration,
    /// The shortest time until an envelope was acknowledged. It is distance, and no lag.
    round_trip: Option<Duration>,
    /// The receiver's time for one message in the last sample; zero if unknown.
    pace: Duration,
    sample_time: Duration,
    sample_messages: usize,
}

#[derive(Debug)]
struct MeteredEnvelope {
    number: u64,
    made_at: Time,
    /// The sender of each parcel, and its number of messages.
    parcels: Vec<(SenderHash, usize)>,
}

impl LagMeter {
    /// The lag for the sender that has most messages waiting. Zero while the receiver is silent.
    pub(super) fn lag(&self, now: Time) -> Duration {
        let is_silent = now.since(self.heard_at) >= LINK_SILENCE;
        if is_silent { Duration::ZERO } else { self.time_for(self.backlog.total()) }
    }

    /// The lag if no sender had more messages waiting than this one has with `added` more. So a large fan-out slows
    /// its own sender, and not the neighbours (max-min fairness).
    fn lag_for(&self, sender: SenderHash, added: usize) -> Duration {
        self.time_for(self.backlog.capped_at(self.backlog.of(sender) + added))
    }

    /// Whether a command that adds so many messages is refused.
    fn refuses(&self, sender: SenderHash, added: usize) -> bool {
        if added != 1 {
            return added > 0 && self.lag_for(sender, added) > LINK_LAG_HARD;
        }
        let counted = self.backlog.capped_at(SINGLE_SHARE_MAX.min(self.backlog.of(sender) + 1));
        counted >= SINGLE_BACKLOG_MIN && self.time_for(counted) > LINK_LAG_HARD
    }

    fn time_for(&self, messages: usize) -> Duration {
        let estimate = self.pace.saturating_mul(saturated(messages.saturating_sub(self.excused)));
        estimate.min(self.waited.saturating_sub(self.round_trip.unwrap_or_default()) * WAIT_FACTOR)
    }

    pub(super) fn push(&mut self, number: u64, parcels: &[Parcel], now: Time) {
        if self.envelopes.is_empty() {
            self.heard_at = now;
        }
        let counted = parcels.iter().map(|it| (SenderHash::of(&it.from.key), it.targets.len()));
        let parcels: Vec<_> = counted.collect();
        for &(sender, count) in &parcels {
            self.backlog.change(sender, |it| it + count);
        }
        self.envelopes.push_back(MeteredEnvelope { number, made_at: now, parcels });
    }

    /// Notes an acknowledgement. One that repeats a number shows that the receiver works on the next envelope.
    pub(super) fn acknowledge(&mut self, number: u64, now: Time) {
        let mut handled = 0;
        while let Some(envelope) = self.envelopes.pop_front_if(|it| it.number <= number) {
            let age = now.since(envelope.made_at).min(ROUND_TRIP_MAX);
            self.round_trip = Some(self.round_trip.map_or(age, |it| it.min(age)));
            for (sender, count) in envelope.parcels {
                self.backlog.change(sender, |it| it - count);
                handled += count;
            }
        }
        let gap = now.since(std::mem::replace(&mut self.heard_at, now));
        let Some(oldest) = self.envelopes.front() else { return self.restart() };
        // The envelopes of an earlier activation are the backlog of an outage too.
        if gap >= LINK_SILENCE || oldest.number > number + 1 {
            return self.restart();
        }

        self.waited = now.since(oldest.made_at);
        self.excused = self.excused.min(self.backlog.total());
        self.sample_time += gap.min(SAMPLE_GAP_MAX);
        self.sample_messages += handled;
        if handled > 0 && self.sample_time >= SAMPLE_TIME {
            let messages = std::mem::take(&mut self.sample_messages);
            self.pace = std::mem::take(&mut self.sample_time) / saturated(messages);
            self.excused = self.excused.saturating_sub(messages.div_ceil(CATCH_UP_SHARE));
        }
    }

    /// Forgets the pace, and excuses the messages that wait.
    fn restart(&mut self) {
        (self.excused, self.pace) = (self.backlog.total(), Duration::ZERO);
        (self.sample_time, self.sample_messages) = (Duration::ZERO, 0);
    }
}

fn saturated(count: usize) -> u32 {
    count.try_into().unwrap_or(u32::MAX)
}

/// The unacknowledged messages of a link, by sender.
#[derive(Debug, Default)]
struct SenderBacklog {
    counts: BTreeMap<SenderHash, usize>,
    /// At index `n`, the sum of the counts, each capped at `2^n`.
    capped: [usize; LEVELS],
}

impl SenderBacklog {
    fn total(&self) -> usize {
        self.capped[LEVELS - 1]
    }

    fn of(&self, sender: SenderHash) -> usize {
        self.counts.get(&sender).copied().unwrap_or(0)
    }

    /// The sum of the counts, each capped at `cap` rounded up to a power of two.
    fn capped_at(&self, cap: usize) -> usize {
        if cap == 0 {
            return 0;
        }
        self.capped[(cap.next_power_of_two().ilog2() as usize).min(LEVELS - 1)]
    }

    fn change(&mut self, sender: SenderHash, change: impl FnOnce(usize) -> usize) {
        let count = self.counts.entry(sender).or_default();
        let (before, after) = (*count, change(*count));
        *count = after;
        if after == 0 {
            self.counts.remove(&sender);
        }
        for (level, sum) in self.capped.iter_mut().enumerate() {
            *sum = *sum + after.min(1 << level) - before.min(1 << level);
        }
    }
}

#[cfg(test)]
mod tests {
    use entity::EntityAddress;

    use super::*;

    /// The receiver's time for one message.
    const PACE: Duration = Duration::from_millis(10);

    fn parcel(sender: u64, message_count: usize) -> [Parcel; 1] {
        let from = EntityAddress { kind: 1, key: sender.to_be_bytes().into() };
        let targets = vec![Vec::new(); message_count];
        [Parcel { from, kind: 1, command: 1, body: Vec::new(), targets, refused: None }]
    }

    /// For three seconds, different senders send single messages at three times the receiver's pace.
    fn flood(meter: &mut LagMeter, mut now: Time, sent: u64) -> Time {
        let mut numbers = sent + 1..;
        for handled in 1..=300 {
            numbers.by_ref().take(3).for_each(|it| meter.push(it, &parcel(it, 1), now));
            now = now + PACE;
            meter.acknowledge(handled, now);
        }
        now
    }

    /// A link with so many messages of each sender, of which the receiver handles 100 in two seconds.
    fn stalled(senders: u64, messages_each: u64) -> LagMeter {
        let (mut meter, mut now) = (LagMeter::default(), Time::default());
        for number in 1..=senders * messages_each {
            meter.push(number, &parcel(number % senders, 1), now);
        }
        for handled in 1..=100 {
            now = now + 2 * PACE;
            meter.acknowledge(handled, now);
        }
        assert!(meter.lag(now) > LINK_LAG_HARD, "{:?}", meter.lag(now));
        meter
    }

    #[test]
    fn a_flood_of_single_messages_is_refused() {
        let (flooder, other) = (SenderHash::of(&0_u64.to_be_bytes()), SenderHash::of(b"other"));
        assert_eq!([0, 1, 2].map(|it| stalled(2_000, 1).refuses(other, it)), [false, true, true]);
        assert_eq!([flooder, other].map(|it| stalled(10, 200).refuses(it, 1)), [true, false]);
    }

    #[test]
    fn a_single_message_passes_its_senders_fan_out_and_a_short_backlog() {
        let sender = SenderHash::of(&0_u64.to_be_bytes());
        for meter in [stalled(1, 10_000), stalled(500, 1)] {
            assert_eq!([1, 2].map(|it| meter.refuses(sender, it)), [false, true]);
        }
    }

    #[test]
    fn an_outage_at_the_start_is_not_taken_for_distance() {
        let (mut meter, mut now) = (LagMeter::default(), Time::default());
        for number in 1..=800 {
            meter.push(number, &parcel(0, 1), now);
            now = now + PACE;
        }
        let now = flood(&mut meter, now, 800);
        assert!(meter.lag(now) > LINK_LAG_HARD, "{:?}", meter.lag(now));
    }

    #[test]
    fn a_burst_to_a_distant_idle_receiver_has_no_lag() {
        let (mut meter, mut now) = (LagMeter::default(), Time::default());
        // A message every 50 ms, which is acknowledged 1.5 s later.
        for number in 1..100_u64 {
            now = now + Duration::from_millis(50);
            meter.push(number, &parcel(0, 1), now);
            meter.acknowledge(number.saturating_sub(30), now);
        }
        meter.push(100, &parcel(0, 200), now);
        assert_eq!(meter.lag(now), Duration::ZERO);
    }
}
