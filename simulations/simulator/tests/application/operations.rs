//! Operations in workloads and invariants.

use roost::prelude::*;
use simulator::sim::{Call, Simulation};

use crate::shop::{Charge, Charges, WALLET, fails, shop};

/// Charges a wallet that has fewer charges than a limit. Two of these can pass the check together.
#[operation]
async fn charge_below(cx: &RequestContext, limit: u64) -> Result<bool, Problem> {
    let is_below = cx.ask(&WALLET, &Charges {}).await? < limit;
    if is_below {
        cx.call(&WALLET, &Charge { order: None }).await?;
    }
    Ok(is_below)
}

#[operation]
async fn count_charges(cx: &RequestContext) -> Result<u64, Problem> {
    cx.ask(&WALLET, &Charges {}).await
}

#[operation]
async fn hash(cx: &RequestContext) -> Result<String, Problem> {
    cx.hash_password("secret").await
}

fn charges() -> Simulation {
    Simulation::new(shop).workload(|_, _| Call::operation(&ChargeBelow { limit: 5 }))
}

#[test]
fn the_history_has_operations_and_their_commands() {
    charges()
        .setup(Call::operation(&ChargeBelow { limit: 1 }))
        .invariant("each counts once", |view, history| {
            let charged = history.operations::<ChargeBelow>().filter(|it| it.1 == Ok(true)).count();
            assert_ne!(charged, 0);
            assert_eq!(history.commands::<Charge>().count(), charged);
            assert_eq!(view.perform(&CountCharges {}), Ok(charged as u64));
        })
        .seeds(0..10)
        .run();
}

#[test]
fn a_race_between_the_steps_of_operations_is_found() {
    let racy = charges().invariant("limit", |view, _| {
        assert!(view.perform(&CountCharges {}).is_ok_and(|it| it <= 5));
    });
    let message = fails("invariant \"limit\" is violated", || racy.run());
    assert!(message.contains("operation ChargeBelow => ok true"), "{message}");
}

#[test]
fn steps_that_cannot_run_are_explained() {
    fails("needs a real node", || charges().setup(Call::operation(&Hash {})).run());
    let writing = charges().invariant("writes", |view, _| {
        assert_eq!(view.perform(&ChargeBelow { limit: u64::MAX }), Ok(true));
    });
    fails("an invariant cannot run this operation", || writing.run());
}
