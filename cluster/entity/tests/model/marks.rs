//! What is marked as new in a release waits until the cluster is finalized.

use bytes::Bytes;
use entity::builtin::prelude::*;
use entity::operation::{NOT_FINALIZED, Step, not_finalized};
use entity::registry::{HandlerResult, Outcome};
use entity::route::Input;
use entity::service::registry;
use entity::transaction::{Effects, Range, Read, RowSource, TransactionScope};
use entity::{Command, Data, Durability, Kind, Release};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[data]
#[derive(Default)]
struct Door {}

#[data]
struct Opened {}

#[data(release = 5)]
struct Creaked {}

event! { Opened "house.opened" Creaked "house.creaked" }

#[actor("house.door", key = u64)]
impl Door {
    #[command(1)]
    fn open(&mut self, cx: &mut Context) -> bool {
        cx.send(&1, &Lock {});
        cx.send_many([2], &Lock {});
        cx.send_or(&3, &Lock {}, &Open {});
        cx.wake_at(Time(2), &Lock {});
        cx.publish(&Opened {});
        cx.publish(&Creaked {});
        cx.release().is_finalized()
    }

    #[command(2)]
    #[data(release = 5)]
    fn lock(&mut self, cx: &mut Context) -> bool {
        cx.release().is_finalized()
    }
}

/// An operation needs no `#[data]`.
#[derive(Clone, Deserialize, JsonSchema, Serialize)]
struct LockUp {}

#[operation(errors(NOT_FINALIZED))]
async fn lock_up(_: &LockUp, cx: &RequestContext) -> Result<bool, Problem> {
    cx.call(&1, &Lock {}).await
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
    let (door, mut effects) = ((registry.kind(Door::TAG).unwrap().load)(None), Effects::default());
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
        if cx.if_supported(async |cx| cx.try_call(&1, &Lock {}).await) == Ok(None) {
            assert_eq!(cx.call(&1, &Open {}), Err(Problem::Suspended));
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
