//! The bytes of what calls, timers, activities and runs store. A released line never changes.

use base::jobs::api::{
    CancelActivity, CompleteActivities, CompletedActivity, EnqueueActivity, JobId, JobLease,
    JobLocation, QueueId, RateWindow,
};
use roost::call::{CallOutcome, EncodedCommand, ReplyAddress};
use roost::names::request_name;
use roost::prelude::*;
use roost::system::SystemCommand;
use roost::workflows::journal::{
    EventKind, JournalEvent, ParkedRun, RunState, RunStatus, StepRecord, StepTarget, WakeReason,
};
use roost::workflows::{AbandonRun, CancelRun, CompleteStep, ResumeRun, StartRunFor, WakeRun};
use roost::{Data, EntityAddress, Release};
use serde_json::{Value, json};

use crate::app::*;
use crate::shard::BareShard;

fn lines<D: Data>(values: impl IntoIterator<Item = D>) -> Vec<String> {
    let line = |value: D| {
        let bytes = value.encoded(Release::NEWEST);
        assert_eq!(D::decode(&bytes), Ok(value));
        format!("{} {}", request_name::<D>(), roost::digest::hex(&bytes))
    };
    values.into_iter().map(line).collect()
}

/// A value whose fields are private.
fn parsed<D: serde::de::DeserializeOwned>(json: Value) -> D {
    serde_json::from_value(json).expect("it has these fields")
}

fn command(tag: u16) -> EncodedCommand {
    EncodedCommand { tag, body: vec![0xb0, 0xd1] }
}

fn to() -> EntityAddress {
    EntityAddress { kind: 3, key: vec![0xee] }
}

fn reply_to() -> ReplyAddress {
    ReplyAddress { to: to(), then: command(4) }
}

fn outcomes() -> [CallOutcome; 2] {
    let problem = NoteError::Empty.problem().into();
    [CallOutcome::Reply { bytes: vec![5] }, CallOutcome::Failed { problem, refusal: Some(vec![6]) }]
}

fn system() -> Vec<String> {
    let [outcome, _] = outcomes();
    let commands = [
        SystemCommand::Call { command: command(1), then: command(2) },
        SystemCommand::Ask { query: command(1), then: command(2) },
        SystemCommand::Reply { then: command(2), outcome },
        SystemCommand::Timer { name: "a".to_owned(), id: Id(7), command: command(1) },
        SystemCommand::Expire { id: Id(7) },
        SystemCommand::Refresh,
    ];
    [lines(commands), lines(outcomes()), lines([reply_to()])].concat()
}

fn jobs() -> Vec<String> {
    use ActivityFailure::{AttemptsExhausted, Cancelled, Permanent, ResultTooLarge};
    let error = |cause| ActivityError { cause, error: "a".to_owned(), may_have_effect: true };
    let (job, payload) = (JobId(Id(7)), "a".to_owned());
    let jobs = vec![CompletedActivity::new(JobLease { job, fence: 8 }, &[9])];
    // Its fields are private, and it has no JSON form. So it is read, and not built.
    let window = RateWindow::decode(
        b"\x01\0\x07\0\0\0\0\0\0\0\x02\0\0\0\x05\0\0\0\xf0\xff\xff\xff\x01\0\0\0",
    );
    assert_eq!(format!("{window:?}"), "Ok(RateWindow { per_second: 5, attempts: [(Time(7), 2)] })");
    [
        lines([Permanent, AttemptsExhausted, Cancelled, ResultTooLarge].map(error)),
        lines([EnqueueActivity { job, payload, reply_to: Some(reply_to()), per_second: Some(5) }]),
        lines([CompleteActivities { jobs }]),
        lines([CancelActivity { job }]),
        lines(window),
    ]
    .concat()
}

fn journal() -> Vec<String> {
    let [outcome, _] = outcomes();
    let events = [
        EventKind::Started(command(1)),
        EventKind::Completed { step: 2, outcome },
        EventKind::Signalled(command(101)),
        EventKind::Cancelled,
    ];
    let targets = [
        StepTarget::Call { to: to(), command: 1 },
        StepTarget::Ask { to: to(), query: 1 },
        StepTarget::Send { to: to(), command: 1 },
        StepTarget::Child { to: to() },
        StepTarget::Activity { name: "a".to_owned() },
        StepTarget::Spawn { name: "a".to_owned() },
        StepTarget::Sleep,
        StepTarget::Since { release: 2, event: 3 },
    ];
    let job = Some(JobLocation {
        partition: QueueId::of_activity("a").first_partition(),
        job: JobId(Id(7)),
    });
    let (target, label) = (StepTarget::Sleep, "b".to_owned());
    let step = StepRecord {
        target,
        label,
        begun_at: Time(8),
        until: Some(Time(9)),
        job,
        is_cancelled: true,
    };
    [lines(events.map(|kind| JournalEvent { at: Time(7), kind })), lines(targets), lines([step])]
        .concat()
}

fn runs() -> Vec<String> {
    use RunStatus::{Cancelled, Compensating, Completed, Failed, Parked, Running, Unstarted};
    let mut head: RunState = parsed(json!({
        "status": Parked, "execution": Id(1), "caller": Caller::Account(Id(2)), "release": 3, "started_at": Time(4), "ended_at": Time(5),
        "parked": ParkedRun { since: Time(6), reason: "a".to_owned() }, "is_cancelled": true, "timer": (Time(7), WakeReason::Sleep(8)),
        "size": { "events": 9, "handled": 10, "steps": 11, "signals": 12, "bytes": 13 }, "parent": reply_to(), "waiters": [reply_to()],
    }));
    head.progress = Some("b".to_owned());
    [
        lines([head]),
        lines([Unstarted, Running, Compensating, Parked, Completed, Failed, Cancelled]),
        lines([WakeReason::Sleep(1), WakeReason::Replay, WakeReason::Expiry]),
        lines([parsed::<StartRunFor>(json!({ "reply_to": reply_to() }))]),
        lines([parsed::<CompleteStep>(json!({ "execution": Id(1), "step": 2 }))]),
        lines([parsed::<AbandonRun>(json!({ "reply_to": reply_to() }))]),
        lines([CancelRun { is_forced: true }]),
        lines([WakeRun {}]),
        lines([ResumeRun {}]),
    ]
    .concat()
}

/// The key and the row of a named timer, without the id at its end, which depends on the executor.
fn timer() -> Vec<String> {
    let mut shard = BareShard::default();
    shard.call(1, &handler(|_, cx| cx.set_timer("a", Time::MAX, &note("a"))));
    let hex = roost::digest::hex;
    let line = |(key, row): (&[u8], &[u8])| {
        format!("TimerRow {} {}", hex(key), hex(&row[..row.len() - size_of::<Id>()]))
    };
    shard.rows::<Diary>(1).into_iter().map(line).collect()
}

#[test]
fn stored_layouts_are_unchanged() {
    let found = [system(), timer(), jobs(), journal(), runs()].concat();
    assert!(
        found.iter().eq(include_str!("layouts.hex").lines()),
        "layouts.hex differs from:\n{}\n",
        found.join("\n")
    );
}
