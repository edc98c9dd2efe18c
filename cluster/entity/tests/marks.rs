//! What is marked as new in a release waits until the cluster is finalized.
#![expect(clippy::unwrap_used, reason = "a test")]

use bytes::Bytes;
use entity::operation::{NOT_FINALIZED, Step, not_finalized};
use entity::registry::{HandlerResult, Outcome};
use entity::route::{Input, Of};
use entity::service::registry;
use entity::transaction::{Effects, Range, Read, RowSource, TransactionScope};
use entity::{
    Caller, Command, Context, Data, Durability, Entity, Handle, Kind, Method, Never, Operating,
    Operation, ProblemClass, Release, Route, Service, Stop, Time, contract, data, event,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

contract! {
    Doors(u64) "house.door" {
        commands {
            1: Open -> bool,
            2: Lock -> bool,
        }
    }
}

#[data]
#[derive(Default)]
struct Door {}

impl Entity for Door {
    type Kind = Doors;
    type Tables = ();
}

#[data]
struct Open {}

#[data(release = 5)]
struct Lock {}

#[data]
struct Opened {}

#[data(release = 5)]
struct Creaked {}

event! { Opened "house.opened" Creaked "house.creaked" }

impl Handle<Open> for Door {
    fn handle(&mut self, _: Open, cx: &mut Context<'_, Self>) -> Result<bool, Never> {
        cx.send(&1, &Lock {});
        cx.send_many([2], &Lock {});
        cx.send_or(&3, &Lock {}, &Open {});
        cx.wake_at(Time(2), &Lock {});
        cx.publish(&Opened {});
        cx.publish(&Creaked {});
        Ok(cx.release().is_finalized())
    }
}

impl Handle<Lock> for Door {
    fn handle(&mut self, _: Lock, cx: &mut Context<'_, Self>) -> Result<bool, Never> {
        Ok(cx.release().is_finalized())
    }
}

/// An operation needs no `#[data]`.
#[derive(Clone, Deserialize, JsonSchema, Serialize)]
struct LockUp {}

impl Operation for LockUp {
    type Reply = bool;

    fn problems() -> Vec<ProblemClass> {
        vec![NOT_FINALIZED]
    }

    fn run(&self, cx: &mut Operating<'_>) -> Result<bool, Stop> {
        Ok(cx.call(&1, &Lock {})??)
    }
}

struct NoRows;

impl RowSource for NoRows {
    fn get(&self, _: &[u8]) -> Read<Option<Bytes>> {
        Read::Ready(None)
    }

    fn scan(&self, _: &Range) -> Read<Vec<(Bytes, Bytes)>> {
        Read::Ready(Vec::new())
    }
}

/// Whether the handler sees a finalized release, and the numbers of its messages, timers and events.
fn run<C: Command>(release: Release, command: &C) -> (bool, [usize; 3]) {
    let service = Service::new("house").entity::<Door>().publishes::<Opened>();
    let registry = registry(&[service.publishes::<Creaked>().on(|_: &Opened| vec![(4, Lock {})])]);
    let scope = TransactionScope {
        key: &[],
        durability: Durability::Durable,
        caller: &Caller::Anyone,
        now: Time(1),
        shard: 0,
        release,
        settings: &registry.settings,
        events: &registry.events,
        state: &NoRows,
    };
    let (door, mut effects) = ((registry.kind(Doors::TAG).unwrap().load)(None), Effects::default());
    let ran = door.unwrap().run(&scope, &mut effects, C::TAG, &command.encoded(release));
    let HandlerResult::Done { outcome: Outcome::Reply(reply), .. } = ran else {
        panic!("it has no reply")
    };
    let counts = [effects.messages.len(), effects.wake_ups.len(), effects.events.len()];
    (bool::decode(&reply).unwrap(), counts)
}

#[test]
fn handlers_skip_new_commands_and_events() {
    assert_eq!(run(Release::OLDEST, &Open {}), (false, [0, 0, 1]));
    assert_eq!(run(Release::NEWEST, &Open {}), (true, [4, 1, 2]));
}

#[test]
fn an_operation_falls_back_without_a_step() {
    for (release, expected) in [(Release::OLDEST, Open::TAG), (Release::NEWEST, Lock::TAG)] {
        let mut cx = Operating::new(&Caller::Anyone, &[]).with_release(release);
        if cx.if_supported(|cx| cx.call(&1, &Lock {})) == Ok(None) {
            assert_eq!(cx.call(&1, &Open {}), Err(Stop::Suspended));
        }
        assert!(matches!(cx.into_step(), Some(Step::Call(it)) if it.tag == expected));
    }
}

#[test]
fn an_operation_without_a_fallback_and_a_new_route_are_refused() {
    let cx = || Operating::new(&Caller::Anyone, &[]).with_release(Release::OLDEST);
    assert_eq!(LockUp {}.run(&mut cx()), Err(Stop::Refused(not_finalized())));

    let route = Route::command::<Lock>(Method::Post, "/lock", Of::Caller);
    assert_eq!(route.problems, [NOT_FINALIZED]);
    assert_eq!(route.run(&Input::default(), &mut cx()).err(), Some(Stop::Refused(not_finalized())));
}
