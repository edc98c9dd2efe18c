//! Orders that charge a wallet and expire, and an actor that misbehaves on request.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, UNIX_EPOCH};

use base::jobs::api::{JobId, NewJob, QueueId};
use roost::prelude::*;
use simulator::describe;

pub(crate) const WALLET: u64 = 0;
pub(crate) const TIMEOUT: Duration = Duration::from_hours(14 * 24);
pub(crate) const RECEIPTS: &str = "shop.receipts";

/// With 0, a payment that arrives after the timeout is kept: the planted race.
pub(crate) enum Refunds {}

impl Setting for Refunds {
    const NAME: &'static str = "shop.refunds";
    const DEFAULT: u64 = 1;
    const MIN: u64 = 0;
    const MAX: u64 = 1;
}

#[data]
#[derive(Default)]
pub(crate) struct Order {
    was_placed: bool,
    pub(crate) is_paid: bool,
    pub(crate) is_closed: bool,
}

#[data]
pub(crate) struct Place {}
#[data]
pub(crate) struct Paid {}
#[data]
pub(crate) struct Close {}
#[data]
pub(crate) struct Show {}

event! { Paid "shop.paid" }

refusals! {
    pub(crate) PlaceError { Twice => 409 "placed_twice" "The order is placed already.", }
}

#[actor("order", key = u64)]
impl Order {
    #[command(1)]
    fn place(&mut self, _: Place, cx: &mut Context<'_, Self>) -> Result<(), PlaceError> {
        if std::mem::replace(&mut self.was_placed, true) {
            return Err(PlaceError::Twice);
        }
        cx.send(&WALLET, &Charge { order: Some(cx.key()) });
        cx.wake_at(cx.now() + TIMEOUT, &Close {});
        Ok(())
    }

    #[command(2)]
    fn paid(&mut self, _: Paid, cx: &mut Context<'_, Self>) {
        self.is_paid = !self.is_closed;
        if self.is_paid {
            cx.publish(&Paid {});
            NewJob::new(JobId(cx.id()), &cx.key()).enqueue(cx, &QueueId::system(RECEIPTS));
        } else if cx.setting::<Refunds>() == 1 {
            cx.send(&WALLET, &Refund {});
        }
    }

    #[command(3)]
    fn close(&mut self, _: Close) {
        self.is_closed = true;
    }

    #[query(1)]
    fn show(&self, _: Show) -> Order {
        self.clone()
    }
}

#[data]
#[derive(Default)]
pub(crate) struct Wallet {
    charges: u64,
}

#[data]
#[derive(Copy)]
pub(crate) struct Charge {
    pub(crate) order: Option<u64>,
}
#[data]
pub(crate) struct Refund {}
#[data]
pub(crate) struct Charges {}

#[actor("wallet", key = u64)]
impl Wallet {
    #[command(1)]
    fn charge(&mut self, charge: Charge, cx: &mut Context<'_, Self>) {
        self.charges += 1;
        if let Some(order) = charge.order {
            cx.send(&order, &Paid {});
        }
    }

    #[command(2)]
    fn refund(&mut self, _: Refund) {
        self.charges -= 1;
    }

    #[query(1)]
    fn charges(&self, _: Charges) -> u64 {
        self.charges
    }
}

#[data]
#[derive(Default)]
pub(crate) struct Robot {
    memory: Vec<u64>,
}

#[data]
#[derive(Copy)]
pub(crate) enum Act {
    CountGlobally,
    ReadClock,
    Panic,
    PanicLater,
    Grow,
    Tick,
    /// Places order 1, which refuses the second time.
    Order,
}

#[actor("robot", key = u64)]
impl Robot {
    #[command(1)]
    fn act(&mut self, act: Act, cx: &mut Context<'_, Self>) {
        static COUNT: AtomicU64 = AtomicU64::new(0);
        match act {
            Act::CountGlobally => self.memory = vec![COUNT.fetch_add(1, Ordering::Relaxed)],
            Act::ReadClock => self.memory = vec![UNIX_EPOCH.elapsed().expect("later").as_secs()],
            Act::Panic => panic!("out of oil"),
            Act::PanicLater => cx.wake_at(cx.now() + TIMEOUT, &Act::Panic),
            Act::Grow => self.memory = vec![0; 10_000],
            Act::Tick => cx.wake_at(cx.now() + Duration::from_secs(1), &act),
            Act::Order => cx.send(&1, &Place {}),
        }
    }
}

pub(crate) fn shop() -> Service {
    Service::new("shop")
        .entity::<Order>()
        .entity::<Wallet>()
        .publishes::<Paid>()
        .setting::<Refunds>()
}

pub(crate) fn robots() -> Service {
    Service::new("robots").entity::<Robot>()
}

/// Each defect of a robot without the shop, and what the failure says.
pub(crate) const DEFECTS: [(Act, &str); 5] = [
    (Act::CountGlobally, "the handler robot.Act is not deterministic"),
    (Act::Panic, "the handler robot.Act panicked: out of oil"),
    (Act::PanicLater, "input: timer -> robot 1: Act"),
    (Act::Grow, "the handler robot.Act exceeded a limit: head_too_large"),
    (Act::Order, "whose service is missing"),
];

/// Asserts that a test fails with a message that has `expected` in it, and returns the message.
#[track_caller]
pub(crate) fn fails(expected: &str, test: impl FnOnce()) -> String {
    let panic = catch_unwind(AssertUnwindSafe(test)).expect_err(expected);
    let message = describe::panic(&*panic);
    assert!(message.contains(expected), "{expected:?} is not in: {message}");
    message.to_owned()
}
