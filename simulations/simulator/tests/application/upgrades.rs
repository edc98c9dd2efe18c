//! Two releases side by side.

use simulator::sim::{Call, Simulation};

use crate::shop::fails;

/// A release whose meter has these fields, and whose workflow takes an extra step when the condition holds.
macro_rules! release {
    ($name:ident, |$wf:ident| $has_step:expr, |$meter:ident| $tick:expr, $($state:item)*) => {
        pub mod $name {
            use std::time::Duration;

            use roost::prelude::*;

            $($state)*

            #[data]
            pub struct Tick {}

            #[actor("meter", key = u64)]
            impl Meter {
                #[command(1)]
                fn tick(&mut self, _: Tick) {
                    let $meter = self;
                    $tick;
                }

                #[query(1)]
                fn ticks(&self) -> u64 {
                    self.ticks
                }
            }

            #[workflow("reading", key = u64)]
            async fn reading($wf: &Flow) -> Result<u64, Problem> {
                if $has_step {
                    $wf.ask(&0, &Ticks {}).await?;
                }
                $wf.sleep(Duration::from_secs(3)).await;
                $wf.call(&0, &Tick {}).await?;
                Ok($wf.release().into())
            }

            pub fn service() -> Service {
                Service::new("meters").entity::<Meter>().workflow::<Reading>()
            }
        }
    };
}

/// The second version of the meter, in a module of a release.
macro_rules! second_version {
    () => {
        #[data(version = 2, release = 2, previous = super::first::Meter)]
        #[derive(Default)]
        pub struct Meter {
            ticks: u64,
            is_used: bool,
        }

        impl Upgrade<super::first::Meter> for Meter {
            fn up(before: super::first::Meter) -> Self {
                Self { ticks: before.ticks, is_used: false }
            }

            fn down(&self) -> super::first::Meter {
                super::first::Meter { ticks: self.ticks }
            }
        }
    };
}

release!(
    first,
    |wf| false,
    |it| it.ticks += 1,
    #[data]
    #[derive(Default)]
    pub struct Meter {
        pub(super) ticks: u64,
    }
);
release!(guarded, |wf| wf.release() >= 2, |it| it.ticks += 1, second_version!(););
release!(diverging, |wf| true, |it| it.ticks += 1, second_version!(););
release!(lossy, |wf| false, |it| *it = Meter { ticks: it.ticks + 1, is_used: true }, second_version!(););
release!(
    unversioned,
    |wf| false,
    |it| it.ticks += 1,
    #[data]
    #[derive(Default)]
    pub struct Meter {
        ticks: u64,
        sum: u64,
    }
);

fn upgrade(service: fn() -> roost::Service) -> Simulation {
    Simulation::new(service)
        .upgrade_from(first::service, 1)
        .setup(Call::command(&0, &first::Reading {}))
        .workload(|rng, _| Call::command(&rng.range(0..1_000), &first::Reading {}))
}

#[test]
fn a_guarded_change_passes_an_upgrade() {
    upgrade(guarded::service)
        .invariant("each run ticks once", |view, history| {
            let runs = history.runs::<guarded::Reading>().count();
            assert_eq!(view.ask(&0, &guarded::Ticks {}), Ok(runs as u64));
        })
        .seeds(0..10)
        .run();
}

#[test]
fn runs_begin_under_both_releases() {
    use roost::prelude::Workflow;
    let simulation = upgrade(guarded::service).invariant("one release", |view, history| {
        assert_eq!(view.ask(&0, &guarded::Reading::result()), Ok(1));
        for run in history.runs::<guarded::Reading>() {
            assert!(view.ask(&run, &guarded::Reading::result()) != Ok(2), "it is of release 2");
        }
    });
    fails("it is of release 2", || simulation.run());
}

#[test]
fn a_workflow_that_diverges_is_found() {
    let message = fails("takes another path than before", || upgrade(diverging::service).run());
    assert!(message.contains("gets the new program"), "{message}");
}

#[test]
fn a_layout_that_is_not_convertible_is_found() {
    fails("the finalized release cannot hold", || upgrade(lossy::service).run());
    fails("the upgrade would be refused: layout_changed", || upgrade(unversioned::service).run());
}

#[test]
fn clients_hold_back_what_the_previous_program_lacks() {
    let simulation = Simulation::new(first::service)
        .upgrade_from(|| roost::Service::new("meters"), 1)
        .workload(|_, _| Call::command(&0, &first::Tick {}));
    simulation
        .invariant("all arrive", |view, history| {
            let ticks = history.commands::<first::Tick>().count();
            assert_eq!(view.ask(&0, &first::Ticks {}), Ok(ticks as u64));
        })
        .seeds(0..5)
        .run();
}
