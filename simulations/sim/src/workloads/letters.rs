//! Letters: a refused message becomes a dead letter, once. One whose handler panics, or whose receiver's timer has, waits in
//! a quarantine while there is room. No other message does either.

use std::collections::BTreeMap;

use cluster::operator::{ListDeadLetters, ListPendingWork, ManageEntityError};
use cluster::slots::ShardId;
use entity::Kind;
use entity::builtin::prelude::*;
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, SettledWorld, Violation, ViolationContext,
    Workload, holds,
};

use crate::chance::Rng;

/// A sender that does not handle refusals.
#[data]
#[derive(Default)]
pub struct LetterSender {
    told: u64,
}

#[actor("sim.writer", key = u64, id = 60_005)]
impl LetterSender {
    /// Sends a message to the listener `to`.
    #[command(1)]
    fn tell(&mut self, cx: &mut Context, operation: u64, to: u64) -> u64 {
        self.told += 1;
        cx.send(&to, &Hear { operation });
        self.told
    }
}

/// A receiver, which counts its messages in a table.
#[data]
#[derive(Default)]
pub struct LetterReceiver {}

tables! {
    /// The count of each received message.
    1: pub Heard "heard": u64 => u64;
}

refusals! {
    /// Why a message is refused.
    pub HearError {
        Deaf => 422 "sim_deaf" "This one does not listen.",
    }
}

/// Whether a listener refuses its messages.
fn is_deaf(listener: u64) -> bool {
    listener % 4 == 1
}

/// Whether a listener is quarantined: it panics in each message, or in the timer that its first message sets.
fn is_ill(listener: u64) -> bool {
    listener % 4 == 2 || has_timer(listener)
}

fn has_timer(listener: u64) -> bool {
    listener == 3
}

#[actor("sim.listener", key = u64, id = 60_006, tables(Heard))]
impl LetterReceiver {
    #[command(1)]
    fn hear(&mut self, cx: &mut Context, operation: u64) -> Result<(), HearError> {
        let is_sound = has_timer(cx.key()) && *cx.caller() != Caller::Itself;
        if is_sound && cx.scan::<Heard>(&0, 1).is_empty() {
            cx.wake_at(cx.now(), &Hear { operation });
        }
        let before = cx.get::<Heard>(&operation).unwrap_or(0);
        cx.put::<Heard>(&operation, &(before + 1));
        assert!(is_sound || !is_ill(cx.key()), "a defect that is meant to be there");
        if is_deaf(cx.key()) { Err(HearError::Deaf) } else { Ok(()) }
    }

    #[query(1)]
    fn recall(&self, cx: &Context) -> HandledMessages {
        HandledMessages { heard: cx.scan_all::<Heard>(1_000) }
    }
}

/// The messages that a listener has handled.
#[data]
pub struct HandledMessages {
    /// The count of each operation.
    pub heard: Vec<(u64, u64)>,
}

/// Sends messages to listeners, some of which refuse them or panic.
#[derive(Debug)]
pub struct DeadLetterWorkload {
    clients: usize,
    shards: u32,
    listeners: u64,
    operations: u64,
    pending: PendingOperations<(u64, u64, u64)>,
    /// Sender, receiver and fate of each message.
    told: BTreeMap<u64, (u64, u64, OperationFate)>,
}

impl DeadLetterWorkload {
    /// Some clients and some listeners, in a cluster of `shards` shards.
    pub fn new(chance: &mut Rng, shards: u32) -> Self {
        Self {
            clients: chance.within(1..=6).try_into().expect("a few"),
            shards,
            listeners: chance.within(3..=12),
            operations: 0,
            pending: PendingOperations::default(),
            told: BTreeMap::new(),
        }
    }

    /// The count of dead letters for each message.
    fn letters(&self, view: &mut SettledWorld<'_>) -> Result<BTreeMap<u64, u64>, String> {
        let mut letters = BTreeMap::new();
        for shard in (0..self.shards).map(ShardId) {
            let mut after = None;
            loop {
                let page = view.ask(&shard, &ListDeadLetters { after })?;
                for letter in page.letters {
                    let digits = letter.body.chars().filter(char::is_ascii_digit);
                    let operation = digits.collect::<String>().parse();
                    let operation = operation.map_err(|_none| format!("{letter:?}"))?;
                    *letters.entry(operation).or_default() += 1;
                }
                after = page.next;
                if after.is_none() {
                    break;
                }
            }
        }
        Ok(letters)
    }

    /// Each message that a quarantined listener has not handled is parked, or has found no room and is a dead letter.
    fn check_quarantines(
        &self,
        view: &mut SettledWorld<'_>,
        heard: &BTreeMap<(u64, u64), u64>,
        letters: &BTreeMap<u64, u64>,
    ) -> Result<(), Violation> {
        let (mut has_waiting, mut has_dead) = (false, false);
        for listener in (0..self.listeners).filter(|it| is_ill(*it)) {
            let told = self.told.iter().filter(|(_, it)| it.1 == listener);
            let told = told.filter(|it| !heard.contains_key(&(*it.0, listener)));
            let (dead, others): (Vec<_>, Vec<_>) = told.partition(|it| letters.contains_key(it.0));
            let least = others.iter().filter(|(_, it)| !it.2.allows(0)).count();
            let most = others.iter().filter(|(_, it)| it.2.allows(1)).count();
            let waiting = waiting_count(view, listener)?;
            holds((least..=most).contains(&waiting), || {
                format!("{waiting} messages wait for {listener}, but {least} to {most} should")
            })?;
            has_waiting |= waiting > 0;
            has_dead |= !dead.is_empty();
        }
        Ok(holds(has_waiting || !has_dead, || "a quarantine has dropped all work".to_owned())?)
    }
}

fn waiting_count(view: &mut SettledWorld<'_>, listener: u64) -> Result<usize, String> {
    let (kind, key) = (LetterReceiver::NAME.to_owned(), listener.to_string());
    let (mut list, mut count) = (ListPendingWork { kind, key, after: None }, 0);
    let shard = match view.ask_or_refusal(&ShardId(0), &list)? {
        Err(ManageEntityError::OtherShard { shard }) => ShardId(shard),
        Ok(_) | Err(_) => ShardId(0),
    };
    loop {
        let page = view.ask(&shard, &list)?;
        count += page.pending.iter().filter(|it| it.sender_kind.is_some()).count();
        list.after = page.next;
        if list.after.is_none() {
            return Ok(count);
        }
    }
}

impl Workload for DeadLetterWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        self.operations += 1;
        let (writer, to) = (chance.below(4), chance.below(self.listeners));
        self.pending.begin(client, (self.operations, writer, to));
        Some(Call::command(&writer, &Tell { operation: self.operations, to }))
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        let (operation, writer, to) = self.pending.end(client);
        self.told.insert(operation, (writer, to, OperationFate::of(done)));
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        let mut heard = BTreeMap::new();
        for listener in 0..self.listeners {
            for (operation, count) in view.ask(&listener, &Recall {})?.heard {
                heard.insert((operation, listener), count);
            }
        }
        let letters = self.letters(view)?;
        for (operation, (writer, to, fate)) in &self.told {
            let handled = heard.get(&(*operation, *to)).copied().unwrap_or(0);
            let dead = letters.get(operation).copied().unwrap_or(0);
            let (expected, other) = if has_timer(*to) {
                (handled + dead, 0)
            } else if is_deaf(*to) || is_ill(*to) {
                (dead, handled)
            } else {
                (handled, dead)
            };
            let may_wait = is_ill(*to) && expected == 0;
            holds((may_wait || fate.allows(expected)) && other == 0, || {
                format!("{operation} to {to} is {fate:?}: {handled} handled, {dead} dead letters")
            })
            .under(writer)?;
        }
        self.check_quarantines(view, &heard, &letters)
    }
}
