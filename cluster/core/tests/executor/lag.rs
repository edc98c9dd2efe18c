//! Commands do not outrun their messages. A shard takes one turn in each tick, so it handles 200 messages a second.

use super::*;

const TICK: Duration = Duration::from_millis(5);

/// Ticks in a second, and messages that the receiver handles in it.
const SECOND: usize = 200;

/// Senders in shard 0, and one receiver in shard 1.
struct SlowLink {
    world: World,
    receiver: Name,
    /// The ticket of each unanswered command, and its number of messages.
    pending: Vec<(u64, usize)>,
    /// Messages of the commands that had a reply.
    accepted: usize,
    refused_count: usize,
}

impl SlowLink {
    fn new() -> Self {
        let mut world =
            World::with(2, ExecutorLimits { step_commands_max: 1, ..ExecutorLimits::default() });
        let receiver = name(&world.name_in(1, 0));
        let entity = EntityAddress { kind: Tally::TAG, key: receiver.to_bytes() };
        world.shards[1].executor.input(ExecutorInput::Follow(StreamId { entity, stream: 2 }));
        Self { world, receiver, pending: Vec::new(), accepted: 0, refused_count: 0 }
    }

    fn send(&mut self, sender: usize, message_count: usize) {
        let others = vec![self.receiver.clone(); message_count];
        let from = name(&self.world.name_in(0, sender));
        let ticket = self.world.start(&from, &Forward { others, n: 2, wants_refusal: false });
        self.pending.push((ticket, message_count));
    }

    fn run(&mut self, tick_count: usize) {
        for _ in 0..tick_count {
            self.world.now = self.world.now + TICK;
            self.world.step_and_deliver();
            self.pending.retain(|(ticket, message_count)| {
                match self.world.answers.remove(ticket) {
                    None => return true,
                    Some(ShardResponse::Outcome(_)) => self.accepted += message_count,
                    Some(ShardResponse::Failure(failure)) => {
                        assert_eq!(failure, ShardFailure::Overloaded);
                        self.refused_count += 1;
                    }
                }
                false
            });
        }
    }

    /// Sends a command every few ticks for some seconds. Each must get its reply in its own tick.
    fn assert_prompt(&mut self, sender: usize, period: usize, seconds: usize) {
        for n in 0..seconds * SECOND / period {
            self.send(sender, 1);
            self.run(1);
            assert_eq!((self.pending.len(), self.refused_count), (0, 0), "command {n}");
            self.run(period - 1);
        }
    }

    fn handled(&self) -> usize {
        self.world.published.len()
    }

    fn backlog(&self) -> usize {
        self.accepted.saturating_sub(self.handled())
    }

    /// Four callers that wait for their replies could send four times as much as the receiver handles.
    fn overload(&mut self, tick_count: usize) {
        for tick in 0..tick_count {
            if self.pending.len() < 4 {
                self.send(tick % 8, 4);
            }
            self.run(1);
            assert!(self.backlog() < 2 * SECOND, "{} wait at tick {tick}", self.backlog());
        }
    }
}

#[test]
fn callers_are_slowed_to_the_pace_of_their_messages() {
    assert_kills(Mutant::LagIgnored, || {
        let mut link = SlowLink::new();
        link.overload(10 * SECOND);
        assert_eq!(link.refused_count, 0);
        assert!(link.handled() > 9 * SECOND, "the receiver was idle: {}", link.handled());
    });
}

#[test]
fn callers_that_wait_for_no_reply_are_refused() {
    let mut link = SlowLink::new();
    for _ in 0..10 * SECOND {
        link.send(0, 3);
        link.run(1);
        assert!(link.backlog() < 4 * SECOND, "{} wait", link.backlog());
    }
    assert!(link.refused_count > 0);
    link.run(5 * SECOND);
    assert_eq!((link.pending.len(), link.handled()), (0, link.accepted), "a refusal sends nothing");
}

#[test]
fn a_receiver_that_is_down_or_catches_up_slows_nobody() {
    let mut link = SlowLink::new();
    link.assert_prompt(0, 2, 1);
    link.world.broken_link = Some((ShardId(0), ShardId(1)));
    link.assert_prompt(0, 2, 8);
    assert!(link.backlog() > 3 * SECOND);
    link.world.broken_link = None;
    link.assert_prompt(0, 2, 10);
    assert!(link.backlog() < 10, "{} wait", link.backlog());
}

#[test]
fn a_large_fan_out_slows_only_its_sender() {
    let mut link = SlowLink::new();
    (0..10).for_each(|_| link.send(0, 300));
    link.run(2 * SECOND);
    link.assert_prompt(1, 20, 5);

    link.world.start(&name(&link.world.name_in(0, 0)), &Add { n: 2 });
    link.run(1);
    let answer = link.world.answers.pop_first().unwrap().1;
    assert_eq!(decode::<u64, AddError>(answer), Ok(Ok(2)), "it sends nothing");
    for (message_count, refused_count) in [(1, 0), (2, 1)] {
        link.send(0, message_count);
        link.run(1);
        assert_eq!(link.refused_count, refused_count);
    }
}

#[test]
fn an_activation_that_ends_sends_its_delayed_replies() {
    let mut link = SlowLink::new();
    link.overload(SECOND * 3 / 4);
    assert_eq!(link.pending.len(), 4, "they are delayed");
    let accepted = link.accepted;
    link.world.shards[0].memory.script([CommitFate::DropUnknown]);
    link.world.start(&name(&link.world.name_in(0, 0)), &Add { n: 2 });
    link.run(1);
    assert_eq!((link.world.shards[0].ended, link.accepted), (1, accepted + 16));
}
