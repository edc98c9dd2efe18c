//! Workflows and activities in a simulation: stand-ins, their faults, parked runs, expiry and the journal.

use std::collections::BTreeMap;
use std::time::Duration;

use roost::prelude::*;
use roost::workflows::RunError;
use simulator::sim::{Call, Rng, SimulatedAttempt, Simulation, TestCluster};

use crate::shop::fails;

#[activity("post.ship", timeout = "2s", attempts = 3, at_once = 4)]
async fn ship(attempt: &Attempt, parcel: u64) -> Result<(), Failure>;

#[activity("post.recall", attempts = 1)]
async fn recall(attempt: &Attempt, parcel: u64) -> Result<(), Failure>;

#[data]
#[derive(Default)]
pub struct Depot {
    count: u64,
}

refusals! { pub StoreError { Full => 409 "depot_full" "The depot is full." } }

#[actor("depot", key = u64, expire_after = "1h")]
impl Depot {
    #[command(1)]
    fn store(&mut self, cx: &mut Context) -> Result<u64, StoreError> {
        if self.count == 1 {
            return Err(StoreError::Full);
        }
        self.count += 1;
        cx.set_timer("audit", cx.now() + Duration::from_mins(1), &Audit {});
        Ok(self.count)
    }

    #[command(2)]
    fn audit(&mut self, cx: &mut Context) {
        cx.call_then(&cx.key(), &Store {}, &Audited {});
    }

    #[reply(3)]
    fn audited(&mut self, _: &mut Context, outcome: Replied<Store>) {
        assert!(outcome.is_err() || self.count == 1);
    }

    #[query(1)]
    fn stored(&self) -> u64 {
        self.count
    }
}

#[data]
pub struct Delivered {}

#[data]
#[derive(Copy)]
pub enum Plan {
    Ship,
    ShipAndWait,
    Fail,
    Panic,
    AwaitForeign,
}

#[workflow("delivery", key = u64, signals(1: Delivered), keep = "1h", errors(StoreError))]
async fn delivery(wf: &Flow, plan: Plan) -> Result<(), Problem> {
    let parcel = wf.key();
    wf.call(&parcel, &Store {}).await?;
    match plan {
        Plan::Ship => wf.run(&Ship { parcel }).await?,
        Plan::ShipAndWait => {
            wf.run(&Ship { parcel }).await?;
            wf.signal::<Delivered>().await;
        }
        Plan::Fail => {
            wf.on_failure_run(&Recall { parcel });
            wf.call(&parcel, &Store {}).await?;
        }
        Plan::Panic => panic!("no van"),
        Plan::AwaitForeign => std::future::pending().await,
    }
    Ok(())
}

fn post() -> Service {
    Service::new("post")
        .entity::<Depot>()
        .workflow::<Delivery>()
        .activity::<Ship>()
        .activity::<Recall>()
}

/// The numbers of the attempts at each parcel, in the order of their effects.
#[derive(Default)]
struct Courier(BTreeMap<u64, Vec<u32>>);

impl Courier {
    #[expect(
        clippy::unnecessary_wraps,
        clippy::needless_pass_by_value,
        reason = "it is a stand-in"
    )]
    fn ship(
        &mut self,
        it: Ship,
        attempt: &mut SimulatedAttempt,
        _: &mut Rng,
    ) -> Result<(), Failure> {
        self.0.entry(it.parcel).or_default().push(attempt.number);
        attempt.call_after(Duration::from_hours(5), Call::command(&it.parcel, &Delivered {}));
        Ok(())
    }
}

fn deliveries(plan: Plan) -> Simulation {
    Simulation::new(post)
        .workload(move |rng, _| Call::command(&rng.range(0..8), &Delivery { plan }))
}

/// Fails once a run has an outcome and attempts for which `is_found` holds.
fn finds(is_found: fn(bool, &[u32]) -> bool) -> String {
    let simulation =
        deliveries(Plan::Ship).activity(Courier::ship).invariant("found", move |view, history| {
            for parcel in history.runs::<Delivery>() {
                let attempts =
                    view.outside::<Courier>().0.get(&parcel).map_or_default(Vec::as_slice);
                assert!(!is_found(view.ask(&parcel, &Delivery::result()).is_ok(), attempts));
            }
        });
    fails("invariant \"found\" is violated", || simulation.run())
}

#[test]
fn runs_end_by_late_signals_and_outlast_their_expiry() {
    deliveries(Plan::ShipAndWait)
        .activity(Courier::ship)
        .invariant("runs have ended", |view, history| {
            assert_ne!(history.runs::<Delivery>().count(), 0);
            for parcel in history.runs::<Delivery>() {
                let attempts =
                    view.outside::<Courier>().0.get(&parcel).cloned().unwrap_or_default();
                assert!(attempts.iter().all(|it| *it <= 3), "{attempts:?}");
                match view.ask(&parcel, &Delivery::result()) {
                    Ok(()) => assert_ne!(attempts.len(), 0),
                    Err(it) => assert_eq!(it.problem().class.code, "activity_attempts_exhausted"),
                }
                assert_eq!(view.ask(&parcel, &Stored {}), Ok(1));
            }
        })
        .seeds(0..15)
        .run();
}

#[test]
fn an_effect_whose_result_is_lost_is_found() {
    finds(|is_done, attempts| !is_done && !attempts.is_empty());
}

#[test]
fn attempts_that_overlap_are_found() {
    finds(|_, attempts| !attempts.is_sorted());
}

#[test]
fn a_service_that_stays_down_is_found() {
    finds(|is_done, attempts| !is_done && attempts.is_empty());
}

#[test]
fn mistakes_with_activities_are_explained() {
    fails("the activity post.ship has no stand-in", || deliveries(Plan::Ship).run());
    let unread = deliveries(Plan::Ship).activity(Courier::ship);
    let unread = unread.invariant("model", |view, _| assert_eq!(*view.outside::<u8>(), 0));
    fails("no stand-in takes a u8", || unread.run());
}

#[test]
fn a_parked_run_fails_with_its_reason() {
    fails("the workflow panicked: no van", || deliveries(Plan::Panic).run());
    fails("a future that is no step", || deliveries(Plan::AwaitForeign).run());

    let recall = |refusals: u32| {
        let start = Call::command(&1, &Delivery { plan: Plan::Fail });
        let simulation = Simulation::new(post).workload(move |_, _| start.clone()).seeds(0..3);
        simulation.activity(move |count: &mut u32, _: Recall, _, _| {
            *count += 1;
            if *count > refusals { Ok(()) } else { Err(Failure::Permanent("gone".to_owned())) }
        })
    };
    recall(3).run();
    fails("workflow.delivery 1 is parked: the compensation", || recall(u32::MAX).run());
}

#[test]
fn the_journal_shows_steps_attempts_and_deletions() {
    let simulation = Simulation::new(post)
        .setup(Call::command(&1, &Delivery { plan: Plan::Ship }))
        .workload(|_, _| Call::query(&1, &Stored {}))
        .activity(Courier::ship)
        .with_expiry()
        .invariant("kept", |view, _| {
            assert_ne!(view.ask(&1, &Delivery::result()), Err(RunError::Unknown));
        });
    let message = fails("invariant \"kept\" is violated", || simulation.run());
    for part in [
        "begins step 0: call depot 1: Store",
        "workflow.delivery 1 -> depot 1: Store {} (call) => ok 1",
        "Audit {} (timer \"audit\")",
        "depot 1 -> depot 1: Store {} (call) => refused depot_full",
        "Audited {} (it has failed with depot_full)",
        "attempt 1 at post.ship {\"parcel\":1} => ok",
        "activity post.ship -> workflow.delivery 1: step 1 has succeeded",
        "timer -> depot 1: expires => ok\n      is deleted",
    ] {
        assert!(message.contains(part), "{part:?} is not in: {message}");
    }
    assert!(!message.contains("jobs."), "{message}");
}

#[test]
fn a_test_cluster_lists_calls_as_messages() {
    let mut cluster = TestCluster::new(post);
    cluster.call(&4, &Delivery { plan: Plan::Ship }).unwrap();
    assert_eq!(cluster.messages::<Store>(), [(4, Store {})]);
}
