//! The checkout, step by step and with a provider that fails in every way.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use roost::prelude::*;
use roost::sim::{Call, History, Rng, SettledCluster, SimulatedAttempt, Simulation, TestCluster};
use tickets::checkout::{Checkout, PAYMENT_TIMEOUT};
use tickets::event::{HOLD_TIMEOUT, HoldError, HoldSeats, HoldStatus, OpenSale, ShowHold};
use tickets::provider::{Card, Charge, Charged, PAYMENTS, Receipt, SetSecret, Settle, Void};

const SECRET: &str = "known to the provider";
const SALE: OpenSale = OpenSale { seat_count: 40, cents_per_seat: 500 };

fn gig() -> String {
    "gig".to_owned()
}

fn checkout() -> Checkout {
    Checkout { event: gig(), card: Card("4242".to_owned()), mail: "ann@example.com".to_owned() }
}

fn hold_seat(cluster: &mut TestCluster, order: u128) -> Result<(), HoldError> {
    cluster.call(&gig(), &HoldSeats { order: Id(order), seats: vec![7] })
}

/// Starts a cluster in which order 1 holds seat 7.
fn with_hold() -> TestCluster {
    let mut cluster = TestCluster::new(tickets::service);
    cluster.call(&PAYMENTS.to_owned(), &SetSecret { secret: SECRET.to_owned() }).unwrap();
    cluster.call(&gig(), &SALE).unwrap();
    hold_seat(&mut cluster, 1).unwrap();
    cluster
}

#[test]
fn a_hold_expires() {
    let mut cluster = with_hold();
    assert_eq!(hold_seat(&mut cluster, 2), Err(HoldError::Unavailable { seat: 7 }));
    cluster.advance(HOLD_TIMEOUT);
    assert_eq!(hold_seat(&mut cluster, 2), Ok(()));
    cluster.call(&Id(1), &checkout()).unwrap();
    let refusal = cluster.ask(&Id(1), &Checkout::result()).unwrap_err();
    assert_eq!(refusal.problem().class.code, "hold_expired");
}

#[test]
fn only_the_provider_settles_a_payment() {
    let mut cluster = with_hold();
    cluster.call(&Id(1), &checkout()).unwrap();
    assert_eq!(cluster.run_activities::<Charge>(|_| Ok(Charged::Later)), 1);
    cluster.advance(HOLD_TIMEOUT);
    cluster.act_as(Caller::Anyone);
    let settle =
        |secret: &str| Settle { secret: Some(secret.to_owned()), order: Id(1), is_paid: true };
    assert_eq!(cluster.perform(&settle("guessed")).unwrap_err().class.code, "webhook_secret");
    assert_eq!(cluster.perform(&settle(SECRET)), Ok(()));
    cluster.act_as(Caller::Operator);
    assert_eq!(cluster.ask(&Id(1), &Checkout::result()), Ok(500));
}

#[test]
fn a_payment_without_a_decision_is_voided_before_the_seat_is_freed() {
    let mut cluster = with_hold();
    cluster.call(&Id(1), &checkout()).unwrap();
    cluster.run_activities::<Charge>(|_| Ok(Charged::Later));
    cluster.advance(PAYMENT_TIMEOUT);
    assert!(hold_seat(&mut cluster, 2).is_err());
    assert_eq!(cluster.run_activities::<Void>(|_| Ok(())), 1);
    assert_eq!(hold_seat(&mut cluster, 2), Ok(()));
}

/// The provider's books.
#[derive(Default)]
struct Provider {
    /// The first answer under each idempotency key.
    answers: BTreeMap<String, Charged>,
    charged_cents: BTreeMap<Id, u64>,
    voided: BTreeSet<Id>,
    receipts: BTreeSet<Id>,
}

impl Provider {
    fn charge(
        &mut self,
        it: Charge,
        attempt: &mut SimulatedAttempt,
        rng: &mut Rng,
    ) -> Result<Charged, Failure> {
        if let Some(answer) = self.answers.get(&attempt.key()) {
            return Ok(*answer);
        }
        match rng.range(0..10) {
            0 => return Err(Failure::Permanent("no such card".to_owned())),
            1 => return Err(Failure::retry("too many requests")),
            _ => {}
        }
        let is_paid = rng.range(0..5) > 0 && !self.voided.contains(&it.order);
        if is_paid {
            *self.charged_cents.entry(it.order).or_default() += it.cents;
        }
        let mut answer = Charged::Now { is_paid };
        if rng.flips() {
            answer = Charged::Later;
            // The webhook comes never, once or twice: at once, in time, or too late.
            for _ in 0..rng.range(0..=2) {
                let delay = Duration::from_secs(*rng.pick(&[0, 60, 899, 3_600]));
                let settle = Settle { secret: Some(SECRET.to_owned()), order: it.order, is_paid };
                attempt.call_after(delay, Call::operation(&settle).by(Caller::Anyone));
            }
        }
        self.answers.insert(attempt.key(), answer);
        Ok(answer)
    }

    fn void(&mut self, it: Void, _: &mut SimulatedAttempt, rng: &mut Rng) -> Result<(), Failure> {
        if rng.range(0..5) == 0 {
            return Err(Failure::retry("too many requests"));
        }
        self.charged_cents.remove(&it.order);
        self.voided.insert(it.order);
        Ok(())
    }

    fn receipt(
        &mut self,
        it: Receipt,
        _: &mut SimulatedAttempt,
        _: &mut Rng,
    ) -> Result<(), Failure> {
        self.receipts.insert(it.order);
        Ok(())
    }
}

/// Holds seats, or pays for or cancels one of the last orders.
fn shopper(rng: &mut Rng, history: &History) -> Call {
    let holds = history.commands::<HoldSeats>().filter(|it| it.2.is_ok());
    let orders: Vec<_> = holds.map(|it| it.1.order).collect();
    let recent = &orders[orders.len().saturating_sub(2)..];
    match rng.range(0..8) {
        0..4 if !recent.is_empty() => Call::command(rng.pick(recent), &checkout()),
        4 if !recent.is_empty() => Call::command(rng.pick(recent), &Checkout::cancel()),
        _ => {
            let seats = (0..rng.range(1..=3)).map(|_| rng.range(0..SALE.seat_count)).collect();
            Call::command(&gig(), &HoldSeats { order: Id(rng.draw().into()), seats })
        }
    }
}

/// The seats of each order that has any. At rest all of them are sold.
fn sold_seats(view: &mut SettledCluster<'_>, history: &History) -> BTreeMap<Id, Vec<u32>> {
    let holds =
        history.commands::<HoldSeats>().filter_map(|(event, HoldSeats { order, .. }, _)| {
            let hold = view.ask(&event, &ShowHold { order }).unwrap()?;
            assert_eq!(hold.status, HoldStatus::Sold, "the hold of {order}");
            Some((order, hold.seats))
        });
    holds.collect()
}

#[test]
fn money_and_seats_agree_under_faults() {
    Simulation::new(tickets::service)
        .setup(Call::command(&PAYMENTS.to_owned(), &SetSecret { secret: SECRET.to_owned() }))
        .setup(Call::command(&gig(), &SALE))
        .activity(Provider::charge)
        .activity(Provider::void)
        .activity(Provider::receipt)
        .workload(shopper)
        .invariant("charged exactly if paid", |view, history| {
            let provider = view.outside::<Provider>();
            for order in history.runs::<Checkout>() {
                let paid = view.ask(&order, &Checkout::result()).ok();
                assert_eq!(provider.charged_cents.get(&order).copied(), paid, "order {order}");
                assert!(paid.is_some() || !provider.receipts.contains(&order), "order {order}");
            }
        })
        .invariant("no charge without seats", |view, history| {
            let price = |seats: Vec<u32>| seats.len() as u64 * u64::from(SALE.cents_per_seat);
            let prices =
                sold_seats(view, history).into_iter().map(|(order, it)| (order, price(it)));
            assert_eq!(view.outside::<Provider>().charged_cents, prices.collect());
        })
        .invariant("no seat twice", |view, history| {
            let mut sold = BTreeSet::new();
            for seat in sold_seats(view, history).into_values().flatten() {
                assert!(sold.insert(seat), "seat {seat} is sold twice");
            }
        })
        .seeds(0..20)
        .run();
}
