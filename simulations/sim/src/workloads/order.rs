//! Order: the messages of one entity to another arrive once and in order, and wake-ups come once, wherever both are.

use std::time::Duration;

use entity::builtin::prelude::*;
use workload::{Call, CallOutcome, SettledWorld, Violation, ViolationContext, Workload, holds};

use crate::chance::Rng;

/// The couriers are 0 to this. Each sends to all.
const COURIERS: u64 = 8;

/// After how long a courier sends once more.
const REPEAT_AFTER: Duration = Duration::from_millis(700);

/// Sends numbered messages, and checks those of others.
#[data]
#[derive(Default)]
pub struct OrderingPeer {
    sent: u64,
    /// Wake-ups that were set and have not come.
    awaited: i64,
}

tables! {
    /// The last number from each courier.
    1: pub Received "received": u64 => u64;
}

#[actor("sim.courier", key = u64, id = 60_007, tables(Received))]
impl OrderingPeer {
    /// Sends the next number to all couriers, now and once more later.
    #[command(1)]
    fn dispatch(&mut self, cx: &mut Context, is_repeat: bool) {
        self.sent += 1;
        cx.send_many(0..COURIERS, &Arrive { from: cx.key(), number: self.sent });
        if is_repeat {
            self.awaited -= 1;
        } else {
            self.awaited += 1;
            cx.wake_at(cx.now() + REPEAT_AFTER, &Dispatch { is_repeat: true });
        }
    }

    /// Receives a message. Each sender numbers its messages from 1.
    #[command(2)]
    fn arrive(&mut self, cx: &mut Context, from: u64, number: u64) -> Result<(), ArriveError> {
        let last = cx.get::<Received>(&from).unwrap_or(0);
        if number != last + 1 {
            return Err(ArriveError::Order);
        }
        cx.put::<Received>(&from, &number);
        Ok(())
    }

    #[query(1)]
    fn review(&self, cx: &Context) -> OrderingCounts {
        let received = (0..COURIERS).map(|it| cx.get::<Received>(&it).unwrap_or(0)).collect();
        OrderingCounts { sent: self.sent, awaited: self.awaited, received }
    }
}

refusals! {
    /// Why a message becomes a dead letter, which fails the run.
    pub ArriveError {
        Order => 409 "sim_out_of_order" "It is not the next message of its sender.",
    }
}

/// The message counts of a courier.
#[data]
pub struct OrderingCounts {
    sent: u64,
    awaited: i64,
    /// By sender.
    received: Vec<u64>,
}

/// Sends `Dispatch` commands to couriers.
#[derive(Debug)]
pub struct OrderingWorkload;

impl Workload for OrderingWorkload {
    fn clients(&self) -> usize {
        4
    }

    fn next(&mut self, _: usize, chance: &mut Rng) -> Option<Call> {
        Some(Call::command(&chance.below(COURIERS), &Dispatch { is_repeat: false }))
    }

    fn learn(&mut self, _: usize, _: &CallOutcome) -> Result<(), String> {
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        let all =
            (0..COURIERS).map(|it| view.ask(&it, &Review {})).collect::<Result<Vec<_>, _>>()?;
        let sent: Vec<_> = all.iter().map(|it| it.sent).collect();
        for (key, courier) in (0..COURIERS).zip(&all) {
            let is_whole = courier.received == sent && courier.awaited == 0;
            holds(is_whole, || format!("{sent:?} were sent, and it has {courier:?}"))
                .under(&key)?;
        }
        Ok(())
    }
}
