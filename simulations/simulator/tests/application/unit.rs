//! The test cluster: calls, time, messages, jobs and operations.

use std::time::Duration;

use entity::Gather;
use roost::prelude::*;
use simulator::sim::{Ending, FailedAttempt, TestCluster};

use crate::shop::{
    Act, Charge, Charges, DEFECTS, Paid, Place, PlaceError, RECEIPTS, Refunds, Show, TIMEOUT,
    WALLET, fails, robots, shop,
};

#[test]
fn messages_arrive_at_once_and_timers_survive_a_restart() {
    let mut cluster = TestCluster::new(shop);
    assert_eq!(cluster.call(&7, &Place {}), Ok(()));
    assert_eq!(cluster.call(&7, &Place {}), Err(PlaceError::Twice));
    assert_eq!(cluster.messages::<Charge>(), [(WALLET, Charge { order: Some(7) })]);
    assert_eq!(cluster.events::<Paid>(), [Paid {}]);
    cluster.restart();
    for is_closed in [false, true] {
        cluster.advance(TIMEOUT / 2);
        assert_eq!(cluster.ask(&7, &Show {}).unwrap().is_closed, is_closed);
    }
}

#[test]
fn a_failed_job_runs_again_after_its_back_off() {
    let mut cluster = TestCluster::new(shop);
    cluster.call(&7, &Place {}).unwrap();
    let failed = FailedAttempt { error: "no printer".to_owned(), retry_seconds: Some(60) };
    assert_eq!(cluster.run_jobs(RECEIPTS, |_, _| Ending::Failed(failed.clone())), 1);
    for expected in [1, 0] {
        cluster.advance(Duration::from_mins(2));
        let attempts = cluster.run_jobs(RECEIPTS, |_, job| {
            assert_eq!((job.payload.as_str(), job.attempt), ("7", 2));
            Ending::Done
        });
        assert_eq!(attempts, expected);
    }
}

#[test]
fn a_refusal_makes_a_dead_letter_of_a_message() {
    let mut cluster = TestCluster::new(shop).service(robots);
    cluster.call(&1, &Place {}).unwrap();
    cluster.call(&1, &Act::Order).unwrap();
    assert_eq!(cluster.dead_letters(), ["robot 1 told order 1: Place {}: placed_twice"]);
}

impl Gather for Charge {
    fn gather(&mut self, _: Self) {}
}

#[operation(errors(PlaceError))]
async fn checkout(cx: &RequestContext) -> Result<bool, Problem> {
    cx.gather(&WALLET, Charge { order: None });
    cx.account()?;
    cx.call(&7, &Place {}).await?;
    cx.pause(Duration::from_secs(1)).await?;
    Ok(cx.ask(&7, &Show {}).await?.is_paid)
}

#[test]
fn an_operation_runs_as_its_caller() {
    let mut cluster = TestCluster::new(shop);
    assert_eq!(cluster.perform(&Checkout {}).unwrap_err().class.code, "unauthenticated");
    assert_eq!(cluster.ask(&WALLET, &Charges {}), Ok(1), "a refusal drops no gathered command");
    cluster.act_as(Caller::Account(Id(1)));
    assert_eq!(cluster.perform(&Checkout {}), Ok(true));
    assert_eq!(cluster.perform(&Checkout {}), Err(PlaceError::Twice.problem()));
}

#[test]
fn defects_and_misuse_fail_the_test() {
    for (act, expected) in DEFECTS {
        fails(expected, || {
            let mut cluster = TestCluster::new(robots);
            cluster.call(&1, &act).unwrap();
            cluster.advance(TIMEOUT);
        });
    }
    fails("whose service is missing", || TestCluster::new(robots).call(&1, &Place {}).unwrap());
    fails("must be in 0..=1", || drop(TestCluster::new(shop).setting::<Refunds>(2)));
    let mut cluster = TestCluster::new(shop);
    cluster.call(&1, &Place {}).unwrap();
    fails("before the first call", || drop(cluster.service(robots)));
}
