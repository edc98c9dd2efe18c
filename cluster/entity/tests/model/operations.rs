//! Operations, and the steps that an execution makes of them.

use std::future::{pending, ready};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use roost::execution::INTERNAL;
use roost::operation::{
    ASKED_MAX, OperationStep, STEPS_MAX, StepRequest, StepResponse, not_finalized,
};
use roost::prelude::*;
use roost::registry::EncodedOutcome;
use roost::{Data, Execution, ExecutionProgress, Key, Release};

#[data]
#[derive(Default)]
pub struct Meter {
    value: u64,
}

#[actor("plant.meter", key = u64)]
impl Meter {
    #[command(1)]
    fn tick(&mut self) -> u64 {
        self.value += 1;
        self.value
    }

    #[query(1)]
    fn read_meter(&self) -> u64 {
        self.value
    }
}

const DENIED: ProblemClass = ProblemClass { status: 403, code: "denied" };

fn start<'a, T, F: Future<Output = Result<T, Problem>> + Send + 'a>(
    operation: impl FnOnce(RequestContext) -> F,
) -> Execution<'a, T> {
    Execution::new(&Caller::Anyone, Release::NEWEST, operation)
}

/// Runs an operation against meters that reply with their own keys. Returns the keys of each step too.
fn run<T, F: Future<Output = Result<T, Problem>> + Send>(
    operation: impl FnOnce(RequestContext) -> F,
) -> (Result<T, Problem>, Vec<Vec<u64>>) {
    let key = |request: &StepRequest| u64::from_bytes(&request.to.key).unwrap();
    let reply =
        |request: &StepRequest| EncodedOutcome::Reply(key(request).encoded(Release::NEWEST));
    let mut steps = Vec::new();
    let Ok(outcome) = start(operation).run(|step| {
        Ok::<_, Never>(if let OperationStep::Call(request) = &step {
            steps.push(vec![key(request)]);
            StepResponse::Outcome(reply(request))
        } else {
            steps.push(step.queries().iter().map(key).collect());
            StepResponse::Answers(step.queries().iter().map(reply).collect())
        })
    });
    (outcome, steps)
}

async fn read_all(cx: &RequestContext, meters: std::ops::Range<u64>) -> Result<Vec<u64>, Problem> {
    let answers = cx.ask_many(meters.map(|it| (it, ReadMeter {}))).await?;
    Ok(answers.into_iter().flatten().collect())
}

#[operation(errors(DENIED))]
async fn tick_next(cx: &RequestContext, meter: u64, distance: u64) -> Result<u64, Problem> {
    let value = cx.ask(&meter, &ReadMeter {}).await?;
    cx.call(&(value + distance), &Tick {}).await
}

#[test]
fn parameters_are_the_fields_of_an_operation() {
    let ran = run(async |cx| TickNext { meter: 1, distance: 2 }.run(&cx).await);
    assert_eq!(ran, (Ok(3), vec![vec![1], vec![3]]));
    assert_eq!(TickNext::problems(), [DENIED]);
}

#[test]
fn the_code_before_a_step_runs_once() {
    let run_count = AtomicU32::new(0);
    let (outcome, steps) = run(async |cx| {
        run_count.fetch_add(1, Ordering::Relaxed);
        cx.ask(&1, &ReadMeter {}).await?;
        cx.call(&2, &Tick {}).await
    });
    assert_eq!((outcome, steps.len(), run_count.into_inner()), (Ok(2), 2, 1));
}

#[test]
fn joined_queries_are_one_step_and_each_gets_its_own_answers() {
    let (outcome, steps) = run(async |cx| {
        join(read_all(&cx, 1..3), join(cx.ask(&3, &ReadMeter {}), read_all(&cx, 4..7))).await
    });
    assert_eq!(outcome, Ok((vec![1, 2], (3, vec![4, 5, 6]))));
    assert_eq!(steps, [[1, 2, 3, 4, 5, 6]]);
}

#[test]
fn joined_queries_that_do_not_fit_into_one_step_are_two() {
    let max = ASKED_MAX as u64;
    for (count, expected) in [(max - 1, vec![ASKED_MAX]), (max, vec![ASKED_MAX, 1])] {
        let (_, steps) = run(async |cx| join(read_all(&cx, 0..count), read_all(&cx, 0..1)).await);
        assert_eq!(steps.iter().map(Vec::len).collect::<Vec<_>>(), expected);
    }
}

#[test]
fn a_cached_query_is_not_merged_with_a_fresh_one() {
    let (_, steps) = run(async |cx| {
        join(cx.ask_many_recent([(1, ReadMeter {})]), cx.ask(&2, &ReadMeter {})).await
    });
    assert_eq!(steps, [[1], [2]]);
}

#[test]
fn joined_commands_are_two_steps_in_order() {
    let ran = run(async |cx| join(cx.call(&2, &Tick {}), cx.call(&1, &Tick {})).await);
    assert_eq!(ran, (Ok((2, 1)), vec![vec![2], vec![1]]));
}

#[test]
fn a_failed_join_drops_its_other_step() {
    let ran = run(async |cx| {
        let refusal = ready(Err::<(), _>(DENIED.because("No.")));
        assert!(join(cx.call(&1, &Tick {}), refusal).await.is_err());
        cx.call(&2, &Tick {}).await
    });
    assert_eq!(ran, (Ok(2), vec![vec![2]]));
}

#[test]
fn awaiting_anything_but_the_context_is_an_internal_error() {
    let (outcome, _) = run(|_| pending::<Result<(), Problem>>());
    assert_eq!(outcome.unwrap_err().class, INTERNAL);
}

#[test]
fn too_many_steps_are_an_internal_error() {
    for (count, expected) in [(STEPS_MAX, Ok(())), (STEPS_MAX + 1, Err(INTERNAL))] {
        let (outcome, steps) = run(async |cx| {
            for _ in 0..count {
                cx.call(&1, &Tick {}).await?;
            }
            Ok(())
        });
        assert_eq!((outcome.map_err(|it| it.class), steps.len()), (expected, STEPS_MAX));
    }
}

#[test]
fn an_operation_that_ignores_an_unsupported_step_is_refused() {
    let mut execution = start(async |cx| {
        drop(cx.call(&1, &Tick {}).await);
        drop(cx.call(&2, &Tick {}).await);
        Ok(())
    });
    assert!(matches!(execution.resume(), ExecutionProgress::Step(_)));
    execution.complete(StepResponse::Unsupported);
    assert_eq!(execution.resume(), ExecutionProgress::Finished(Err(not_finalized())));
}

#[test]
fn an_operation_goes_on_after_an_unsupported_step_that_it_handles() {
    let mut execution = start(async |cx| {
        assert_eq!(cx.if_supported(cx.call(&1, &Tick {})).await, Ok(None));
        cx.pause(Duration::ZERO).await
    });
    let mut results = [StepResponse::Unsupported, StepResponse::Paused].into_iter();
    assert_eq!(execution.run(|step| results.next().ok_or(step)), Ok(Ok(())));
}

#[test]
fn an_operation_cannot_ignore_an_unreadable_answer() {
    let mut execution = start(async |cx| {
        drop(cx.call(&1, &Tick {}).await);
        cx.call(&2, &Tick {}).await
    });
    assert!(matches!(execution.resume(), ExecutionProgress::Step(_)));
    execution.complete(StepResponse::Outcome(EncodedOutcome::Reply(bytes::Bytes::new())));
    assert!(
        matches!(execution.resume(), ExecutionProgress::Finished(Err(it)) if it.class == INTERNAL)
    );
}

#[entity::data(release = 5)]
struct Calibrate {}

#[test]
fn an_operation_may_explain_the_refusal_of_a_new_command() {
    let mut execution = Execution::new(&Caller::Anyone, Release::OLDEST, async |cx| {
        cx.require::<Calibrate>().or(Err(DENIED.because("Half done.")))
    });
    assert_eq!(execution.resume(), ExecutionProgress::Finished(Err(DENIED.because("Half done."))));
}
