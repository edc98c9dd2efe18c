//! Order: the messages of one entity to another arrive once and in order, and wake-ups come once, wherever both are.

use std::time::Duration;

use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, contract, data, refusals};
use workload::{Call, Done, Under, View, Workload, Wrong, holds};

use crate::chance::Rng;

/// The couriers are 0 to this. Each sends to all.
const COURIERS: u64 = 8;

/// After how long a courier sends once more.
const REPEAT_AFTER: Duration = Duration::from_millis(700);

contract! {
    /// The family of couriers.
    pub Couriers(u64) "sim.courier" = 60_007 {
        commands {
            1: Dispatch -> (),
            2: Arrive -> () | ArriveError,
        }
        queries {
            1: Review -> Reviewed,
        }
    }
}

/// Sends numbered messages, and checks those of others.
#[data]
#[derive(Default)]
pub struct Courier {
    sent: u64,
    /// Wake-ups that were set and have not come.
    awaited: i64,
}

impl Entity for Courier {
    type Kind = Couriers;
    type Tables = (Rows<Received>,);
}

/// The last number from each courier.
pub enum Received {}

impl Table for Received {
    const NAME: &'static str = "received";
    const TAG: u8 = 1;
    type Key = u64;
    type Row = u64;
}

/// Sends the next number to all couriers, now and once more later.
#[data]
pub struct Dispatch {
    /// Whether this is the later time.
    pub is_repeat: bool,
}

impl Handle<Dispatch> for Courier {
    fn handle(&mut self, dispatch: Dispatch, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        self.sent += 1;
        cx.send_many(0..COURIERS, &Arrive { from: cx.key(), number: self.sent });
        if dispatch.is_repeat {
            self.awaited -= 1;
        } else {
            self.awaited += 1;
            cx.wake_at(cx.now() + REPEAT_AFTER, &Dispatch { is_repeat: true });
        }
        Ok(())
    }
}

/// A numbered message.
#[data]
pub struct Arrive {
    /// Its sender.
    pub from: u64,
    /// Counts the messages of its sender from 1.
    pub number: u64,
}

refusals! {
    /// Why a message becomes a dead letter, which fails the run.
    pub ArriveError {
        Order => 409 "sim_out_of_order" "It is not the next message of its sender.",
    }
}

impl Handle<Arrive> for Courier {
    fn handle(&mut self, arrive: Arrive, cx: &mut Context<'_, Self>) -> Result<(), ArriveError> {
        let last = cx.get::<Received>(&arrive.from).unwrap_or(0);
        if arrive.number != last + 1 {
            return Err(ArriveError::Order);
        }
        cx.put::<Received>(&arrive.from, &arrive.number);
        Ok(())
    }
}

/// Asks what a courier has sent and received.
#[data]
pub struct Review {}

/// What a courier has sent and received.
#[data]
pub struct Reviewed {
    sent: u64,
    awaited: i64,
    /// By sender.
    received: Vec<u64>,
}

impl Answer<Review> for Courier {
    fn answer(&self, _: Review, view: &Context<'_, Self>) -> Result<Reviewed, Never> {
        let received = (0..COURIERS).map(|it| view.get::<Received>(&it).unwrap_or(0)).collect();
        Ok(Reviewed { sent: self.sent, awaited: self.awaited, received })
    }
}

/// Has couriers send.
#[derive(Debug)]
pub struct OrderingWorkload;

impl Workload for OrderingWorkload {
    fn clients(&self) -> usize {
        4
    }

    fn next(&mut self, _: usize, chance: &mut Rng) -> Option<Call> {
        Some(Call::command(&chance.below(COURIERS), &Dispatch { is_repeat: false }))
    }

    fn learn(&mut self, _: usize, _: &Done) -> Result<(), String> {
        Ok(())
    }

    fn check(&mut self, view: &mut View<'_>) -> Result<(), Wrong> {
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
