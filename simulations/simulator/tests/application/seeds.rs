//! Simulations pass for correct actors, and name each planted bug.

use std::cell::Cell;
use std::env;
use std::process::Command;

use simulator::sim::model::{Model, ModelStep};
use simulator::sim::{Call, Rng, Simulation};

use crate::shop::{
    Act, Charge, Charges, DEFECTS, Order, Place, Refunds, Show, WALLET, fails, robots, shop,
};

fn orders() -> Simulation {
    Simulation::new(shop).workload(|rng, _| Call::command(&rng.range(1..200), &Place {})).invariant(
        "only paid orders are charged",
        |view, history| {
            let mut paid = 0;
            for (key, ..) in history.commands::<Place>().filter(|it| it.2.is_ok()) {
                let Ok(order) = view.ask(&key, &Show {});
                assert!(order.is_closed, "the timer of order {key} has not fired");
                paid += u64::from(order.is_paid);
            }
            assert_eq!(view.ask(&WALLET, &Charges {}), Ok(paid));
        },
    )
}

fn robot(act: Act) -> Simulation {
    Simulation::new(robots).workload(move |_, _| Call::command(&1, &act)).seeds(0..5)
}

#[test]
fn correct_orders_pass_a_hundred_seeds() {
    orders().run();
}

#[test]
fn endless_timers_neither_hang_a_seed_nor_hide_distant_ones() {
    orders().service(robots).setup(Call::command(&1, &Act::Tick)).seeds(0..10).run();
}

#[test]
fn a_race_with_a_timer_is_found_and_replayed() {
    let racy = orders().setting::<Refunds>(0);
    if env::var_os("ROOST_SEED").is_some() {
        return racy.seeds(0..0).run();
    }
    let message = fails("invariant \"only paid orders are charged\" is violated", || racy.run());
    let (report, command) = message.split_once("\n\nReplay: ROOST_SEED=").unwrap();
    let (seed, test) = command.split_once(" cargo test ").unwrap();
    let test = test.trim_end_matches(" -p simulator");
    let replay = |seed: &str| {
        let mut program = Command::new(env::current_exe().unwrap());
        let output = program.args([test, "--nocapture"]).env("ROOST_SEED", seed).output().unwrap();
        assert!(!output.status.success(), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    };

    let (violation, steps) = report.split_once("\n\nSteps").unwrap();
    let replayed = replay(seed);
    let parts =
        ["seeds.rs:", "fault: the whole cluster is down", "timer -> order", "\"is_closed\":true"];
    for part in [violation, steps.split_once('\n').unwrap().1].into_iter().chain(parts) {
        assert!(replayed.contains(part), "{part:?} is not in: {replayed}");
    }
    assert_eq!(replayed.matches("panicked at").count(), 1, "{replayed}");
    assert!(replay("seven").contains("ROOST_SEED must be a number"));
}

#[test]
fn defects_of_handlers_are_named() {
    for (act, expected) in DEFECTS {
        fails(expected, || robot(act).run());
    }
    fails("the handler robot.Act is not deterministic", || robot(Act::ReadClock).run());
}

#[test]
fn a_dead_letter_fails_with_few_steps_unless_it_is_allowed() {
    let simulation = || robot(Act::Order).service(shop);
    let message = fails("dead letter: robot 1 told order 1: Place", || simulation().run());
    assert_eq!(message.matches("client -> robot 1").count(), 2, "{message}");
    simulation().allow_dead_letters::<Order>().run();
}

/// A wallet in which each charge counts `N` times.
#[derive(Clone, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
struct Sum<const N: u64>(u64);

impl<const N: u64> Model for Sum<N> {
    fn command(&self, _: &mut Rng) -> ModelStep<Self> {
        let charge = |model: &mut Self| {
            model.0 += N;
            Some(())
        };
        ModelStep::command(&WALLET, &Charge { order: None }, |reply| reply, charge)
    }

    fn queries() -> Vec<ModelStep<Self>> {
        vec![ModelStep::query(&WALLET, &Charges {}, |reply| reply, |model: &Self| Some(model.0))]
    }
}

#[test]
fn the_checker_tells_a_wrong_model_from_the_right_one() {
    Simulation::new(shop).model::<Sum<1>>().seeds(0..5).run();
    fails("not linearizable", || Simulation::new(shop).model::<Sum<2>>().run());
}

#[test]
fn mistakes_in_the_test_are_explained() {
    let place = |order| Call::command(&order, &Place {});
    fails("has no workload", || Simulation::new(shop).run());
    fails("is empty", || orders().seeds(0..0).run());
    fails("setup was refused", || orders().setup(place(1)).setup(place(1)).run());
    fails("whose service is missing", || robot(Act::Tick).setup(place(1)).run());
    fails("a range needs", || orders().workload(move |rng, _| place(rng.range(1..1))).run());
    let idle = Simulation::new(shop).setup(place(1)).workload(move |_, _| place(1));
    fails("commands of the workload were refused", || idle.seeds(0..20).run());
    let next = Cell::new(1);
    let stateful = orders().workload(move |_, _| place(next.replace(next.get() + 1)));
    fails("a workload is not deterministic", || stateful.seeds(0..2).run());
}
