//! Sagas: all or nothing, repeated steps, and what operators see.

use std::time::Duration;

use actors::accounts::api::{Confirm, ReleaseHandle, UserId};
use actors::sagas::api::{ReadSaga, Saga, SagaId, SagaState, SagaView};
use entity::{Caller, Id, Refusal, Release, Time};

use crate::users::{handle, owner, user};
use crate::world::World;

const SEEDS: u64 = 50;

const FREE: Time = Time(0);

/// Claims handles for an account that has the id of the saga.
fn claims(names: &[&str], account: u128) -> Saga {
    let account = UserId(Id(account));
    let release = ReleaseHandle { account, until: FREE };
    names.iter().fold(Saga::new("test.claims", Release::NEWEST), |saga, name| {
        saga.step(&handle(name), &Confirm { account }, &release)
    })
}

/// Sends the command that [`Saga::begin`] would.
fn begin(world: &mut World, saga: u128, declared: Saga) {
    let begin = declared.command(SagaId(Id(saga)));
    world.call(&begin.saga.coordinator(), &begin).expect("it fits");
}

fn view(world: &World, saga: u128) -> SagaView {
    let saga = SagaId(Id(saga));
    world.ask(&saga.coordinator(), &ReadSaga { saga }).expect("it is known")
}

#[test]
fn sagas_that_overlap_take_effect_as_a_whole_or_not_at_all() {
    for seed in 0..SEEDS {
        let mut world = World::new(seed);
        begin(&mut world, 1, claims(&["one", "two", "three"], 1));
        for _ in 0..world.below(12) {
            world.deliver();
        }
        begin(&mut world, 2, claims(&["three", "two", "four"], 2));
        world.settle();
        for (saga, names) in [(1, ["one", "two", "three"]), (2, ["three", "two", "four"])] {
            let is_done = view(&world, saga).state == SagaState::Done;
            for name in names {
                let is_owner = owner(&world, name) == Some(user(saga));
                assert_eq!(is_owner, is_done, "seed {seed}: {name} and saga {saga}");
            }
        }
        assert_eq!(world.dead_letters, 0, "seed {seed}");
    }
}

#[test]
fn a_step_that_has_to_succeed_is_repeated_and_operators_see_it() {
    let mut world = World::new(0);
    let other = UserId(Id(9));
    world.call(&handle("two"), &Confirm { account: other }).expect("free");
    let account = UserId(Id(1));
    let saga = claims(&["one"], 1).then(&handle("two"), &Confirm { account });
    begin(&mut world, 1, saga);
    world.pass(Duration::from_secs(1));
    let waiting = view(&world, 1);
    assert_eq!((waiting.state, waiting.is_stuck), (SagaState::Decided, false));
    world.pass(Duration::from_mins(1));

    let listed = world.request(&Caller::Operator, "GET /v2/operator/sagas", "{}").expect("a page");
    let (sagas, next) = (&listed["items"], &listed["next"]);
    assert_eq!((sagas.as_array().map(Vec::len), next.is_null()), (Some(1), true), "{listed}");
    assert_eq!(sagas[0]["is_stuck"], true, "{listed}");
    assert_eq!(sagas[0]["step"], "accounts.handle two: Confirm", "{listed}");

    world.call(&handle("two"), &ReleaseHandle { account: other, until: FREE }).expect("its owner");
    world.pass(Duration::from_mins(5));
    assert_eq!(view(&world, 1).state, SagaState::Done);
    assert_eq!(owner(&world, "two"), Some(user(1)));
}

#[test]
fn an_ended_saga_names_the_step_that_was_refused() {
    let mut world = World::new(0);
    world.call(&handle("two"), &Confirm { account: UserId(Id(9)) }).expect("free");
    begin(&mut world, 1, claims(&["one", "two"], 1));
    world.settle();
    let line = format!("GET /v2/operator/sagas/{}", Id(1));
    let found = world.request(&Caller::Operator, &line, "{}").expect("it is kept");
    assert_eq!(found["state"], "compensated");
    assert_eq!(found["step"], "accounts.handle two: Confirm");
    assert_eq!((owner(&world, "one"), owner(&world, "two")), (None, Some(user(9))));
    let line = format!("GET /v2/operator/sagas/{}", Id(2));
    let unknown = world.request(&Caller::Operator, &line, "{}");
    assert_eq!(unknown, Err((404, "saga_unknown")));
}

#[test]
fn sagas_that_do_not_fit_do_not_begin() {
    let mut world = World::new(0);
    let account = UserId(Id(1));
    let names = ["one"; 33];
    let pivot = |saga: Saga| saga.pivot(&handle("two"), &Confirm { account });
    let cases = [
        (claims(&[], 1), "saga_step_count"),
        (claims(&names, 1), "saga_step_count"),
        (pivot(pivot(claims(&["one"], 1))), "saga_step_order"),
        (
            claims(&[], 1)
                .then(&handle("two"), &Confirm { account })
                .pivot(&handle("one"), &Confirm { account }),
            "saga_step_order",
        ),
    ];
    for (saga, expected) in cases {
        let begin = saga.command(SagaId(Id(1)));
        let refusal = world.call(&begin.saga.coordinator(), &begin).expect_err("it does not fit");
        assert_eq!(refusal.problem().class.code, expected);
    }
    assert_eq!(owner(&world, "one"), None);
}
