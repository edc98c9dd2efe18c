//! Commands, queries and events that are marked as new wait until the cluster is finalized.

use entity::builtin::prelude::*;
use entity::operation::{NOT_FINALIZED, OperationStep, not_finalized};
use entity::registry::{EncodedOutcome, HandlerResult};
use entity::route::RouteInput;
use entity::service::registry;
use entity::transaction::HandlerEffects;
use entity::{Command, Data, Execution, ExecutionProgress, Kind, Release};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::scope::{NoRows, scope};

#[data]
#[derive(Default)]
pub struct Door {}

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

/// Whether the handler sees a finalized release, and the numbers of its messages, timers and events.
fn run<C: Command>(release: Release, command: &C) -> (bool, [usize; 3]) {
    let service = Service::new("house").entity::<Door>().publishes::<Opened>();
    let registry = registry(&[service.publishes::<Creaked>().on(|_: &Opened| vec![(4, Lock {})])]);
    let scope = scope(&registry, release, &NoRows);
    let (door, mut effects) =
        ((registry.kind(Door::TAG).unwrap().load)(None), HandlerEffects::default());
    let ran = door.unwrap().run(&scope, &mut effects, C::TAG, &command.encoded(release));
    let HandlerResult::Done { outcome: EncodedOutcome::Reply(reply), .. } = ran else {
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
        let mut execution = Execution::new(&Caller::Anyone, release, async |cx| {
            match cx.if_supported(cx.call(&1, &Lock {})).await? {
                Some(reply) => Ok(reply),
                None => cx.call(&1, &Open {}).await,
            }
        });
        assert!(
            matches!(execution.resume(), ExecutionProgress::Step(OperationStep::Call(it)) if it.tag == expected)
        );
    }
}

#[test]
fn an_operation_without_a_fallback_and_a_new_route_are_refused() {
    let (caller, release) = (Caller::Anyone, Release::OLDEST);
    let mut execution = Execution::new(&caller, release, async |cx| LockUp {}.run(&cx).await);
    assert_eq!(execution.resume(), ExecutionProgress::Finished(Err(not_finalized())));

    let route = Route::command::<Lock>(Method::Post, "/lock", Of::Caller);
    assert_eq!(route.problems, [NOT_FINALIZED]);
    let mut execution = Execution::new(&caller, release, async |cx| {
        route.run(&RouteInput::default(), &cx).await.map(drop)
    });
    assert_eq!(execution.resume(), ExecutionProgress::Finished(Err(not_finalized())));
}
