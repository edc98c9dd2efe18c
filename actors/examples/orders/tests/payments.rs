//! Payments and timeouts, step by step and under faults.

use orders::order::{self, Expire, PAYMENT_TIMEOUT, Pay, PayError, PlaceOrder, ShowOrder, Status};
use orders::wallet::{self, Balance, Charge, Deposit};
use roost::sim::{Call, Simulation, TestCluster};

fn ann() -> String {
    "ann".to_owned()
}

/// Starts a cluster in which order 1 costs 500 cents, and its wallet has `cents`.
fn with_order(cents: u32) -> TestCluster {
    let mut cluster = TestCluster::new(order::service).service(wallet::service);
    assert_eq!(cluster.call(&ann(), &Deposit { cents }), Ok(cents.into()));
    assert_eq!(cluster.call(&1, &PlaceOrder { wallet: ann(), cents: 500 }), Ok(Status::Open));
    cluster
}

fn status_and_balance(cluster: &mut TestCluster) -> (Status, u64) {
    (cluster.ask(&1, &ShowOrder {}).unwrap().status, cluster.ask(&ann(), &Balance {}).unwrap())
}

#[test]
fn a_declined_order_is_paid_once_after_a_deposit() {
    let mut cluster = with_order(400);
    cluster.call(&1, &Pay {}).unwrap();
    assert_eq!(status_and_balance(&mut cluster), (Status::Declined, 400));

    cluster.call(&ann(), &Deposit { cents: 700 }).unwrap();
    cluster.call(&1, &Pay {}).unwrap();
    assert_eq!(cluster.call(&1, &Pay {}), Err(PayError::NotPayable { status: Status::Paid }));
    cluster.advance(PAYMENT_TIMEOUT);
    assert_eq!(status_and_balance(&mut cluster), (Status::Paid, 600));
}

#[test]
fn the_timeout_survives_a_restart() {
    let mut cluster = with_order(500);
    cluster.advance(PAYMENT_TIMEOUT / 2);
    cluster.restart();
    assert_eq!(status_and_balance(&mut cluster), (Status::Open, 500));
    cluster.advance(PAYMENT_TIMEOUT);
    assert_eq!(cluster.call(&1, &Pay {}), Err(PayError::NotPayable { status: Status::Expired }));
}

#[test]
fn a_charge_after_the_timeout_is_refunded() {
    let mut cluster = with_order(500);
    cluster.call(&1, &Expire {}).unwrap();
    cluster.call(&ann(), &Charge { order: 1, cents: 500 }).unwrap();
    assert_eq!(status_and_balance(&mut cluster), (Status::Expired, 500));
}

#[test]
fn money_is_conserved_under_faults() {
    const ORDERS: u64 = 20;
    Simulation::new(order::service)
        .service(wallet::service)
        .workload(|rng, _| {
            let (order, cents) = (rng.range(0..ORDERS), rng.range(1..=900));
            match rng.range(0..8_u8) {
                0 => Call::command(&ann(), &Deposit { cents }),
                1..4 => Call::command(&order, &PlaceOrder { wallet: ann(), cents }),
                _ => Call::command(&order, &Pay {}),
            }
        })
        .invariant("the wallet has paid for exactly the paid orders", |view, history| {
            let deposited: u32 = history.commands::<Deposit>().map(|(_, it, _)| it.cents).sum();
            let mut spent = 0;
            for number in 0..ORDERS {
                let order = view.ask(&number, &ShowOrder {}).unwrap();
                match order.status {
                    Status::Paid => spent += u64::from(order.cents),
                    Status::Unplaced | Status::Expired => {}
                    status => panic!("order {number} is {status:?} after its timeout"),
                }
            }
            assert_eq!(view.ask(&ann(), &Balance {}).unwrap() + spent, u64::from(deposited));
        })
        .seeds(0..30)
        .run();
}
