//! One turn of a run: appends an event, replays the function, and carries out its decisions, all in one transaction.

use std::mem::take;
use std::time::Duration;

use base::jobs::api::{EncodedActivity, JobId, RunActivities};
use entity::call::{CallOutcome, DETAIL_BYTES_MAX, EncodedCommand};
use entity::digest::sha256;
use entity::export::future::LocalBoxFuture;
use entity::operation::StepRequest;
use entity::{Data, EntityAddress, Id, Problem, Time};

use crate::flow::Flow;
use crate::journal::{
    EventKind, Events, JournalEvent, JournalSize, OPEN_STEPS_MAX, Outcomes, ParkedRun, RunStatus,
    StepRecord, StepTarget, Steps, WakeReason, read_all,
};
use crate::replay::{Decisions, Ending, Replay, ReplayInput, StepInput, park, replay};
use crate::run::{
    AbandonRun, CANCELLED, Complete, CompleteStep, Cx, Run, START, StartRunFor, Wake,
};
use crate::workflow::Workflow;

/// The name of the one timer of a run.
const TIMER: &str = "";

/// A parked run tries again after a quarter of the time for which it has been parked, within these bounds.
const PARKED_RETRY_MIN: Duration = Duration::from_secs(10);
const PARKED_RETRY_MAX: Duration = Duration::from_mins(10);

impl<W: Workflow> Run<W> {
    /// Gives the function an event, after those that it has not handled yet.
    pub(crate) fn take_turn(&mut self, event: Option<EventKind>, cx: &mut Cx<'_, W>) {
        // The replay has limits of its own, which park the run. A limit of the command would lose the event.
        cx.allow_bulk();
        let mut events = read_all::<Events, _>(self.value.size.events, cx);
        let steps = read_all::<Steps, _>(self.value.size.steps, cx);
        events.extend(event.map(|it| self.append(it, cx)));

        let (key, release) = (cx.key_bytes().to_vec(), cx.release());
        match replay(function::<W>, ReplayInput { head: &self.value, key, release, events, steps })
        {
            Ok(decisions) => self.carry_out(decisions, cx),
            Err(reason) => {
                self.set_parked(Some(reason), cx.now());
                let since = self.value.parked.as_ref().map_or(cx.now(), |it| it.since);
                let pause = (cx.now().since(since) / 4).clamp(PARKED_RETRY_MIN, PARKED_RETRY_MAX);
                self.set_timer(Some((cx.now() + pause, WakeReason::Replay)), cx);
            }
        }
    }

    pub(crate) fn append(&mut self, kind: EventKind, cx: &mut Cx<'_, W>) -> JournalEvent {
        let (event, size) = (JournalEvent { at: cx.now(), kind }, &mut self.value.size);
        cx.put::<Events>(&size.events, &event);
        size.events += 1;
        size.signals += u32::from(matches!(event.kind, EventKind::Signalled(_)));
        size.bytes += event.kind.bytes() as u64;
        event
    }

    /// Begins an execution of the function, and returns its first event.
    pub(crate) fn begin_execution(&mut self, input: Vec<u8>, cx: &mut Cx<'_, W>) -> EventKind {
        let head = &mut self.value;
        (head.execution, head.seed) = (cx.id(), cx.entropy());
        (head.status, head.release) = (RunStatus::Running, cx.release().application());
        EventKind::Started(EncodedCommand { tag: START, body: input })
    }

    pub(crate) fn set_timer(&mut self, timer: Option<(Time, WakeReason)>, cx: &mut Cx<'_, W>) {
        let before = std::mem::replace(&mut self.value.timer, timer);
        match timer {
            _ if before.map(|it| it.0) == timer.map(|it| it.0) => {}
            Some((at, _)) => cx.set_timer(TIMER, at, &Wake::<W>::default()),
            None => _ = cx.cancel_timer(TIMER),
        }
    }

    fn set_parked(&mut self, reason: Option<String>, now: Time) {
        let since = self.value.parked.take().map_or(now, |it| it.since);
        if let Some(mut reason) = reason {
            reason.truncate(reason.floor_char_boundary(DETAIL_BYTES_MAX));
            (self.value.status, self.value.parked) =
                (RunStatus::Parked, Some(ParkedRun { since, reason }));
        }
    }

    fn carry_out(&mut self, decisions: Decisions, cx: &mut Cx<'_, W>) {
        let Decisions { handled, mut steps, inputs, cancelled, sleep, ending, .. } = decisions;
        for input in inputs {
            let (earlier, rest) = steps.split_at_mut(self.value.size.steps as usize);
            self.begin_step(earlier, &mut rest[0], input, cx);
            self.value.size.steps += 1;
        }
        for number in cancelled {
            self.cancel_step(number, &steps[number as usize], cx);
        }

        let head = &mut self.value;
        head.size.handled = handled;
        head.progress = decisions.progress.or(head.progress.take());
        head.status =
            if decisions.is_compensating { RunStatus::Compensating } else { RunStatus::Running };
        self.set_parked(decisions.stalled, cx.now());
        match ending {
            Some(Ending::Completed(bytes)) => self.end(&CallOutcome::Reply { bytes }, cx),
            Some(Ending::Failed(problem)) => self.end(&CallOutcome::failed(problem), cx),
            Some(Ending::Continued(input)) => self.continue_as(input, decisions.signals, cx),
            None if handled < self.value.size.events => {
                self.set_timer(Some((cx.now(), WakeReason::Replay)), cx);
            }
            None => self.set_timer(sleep.map(|(at, step)| (at, WakeReason::Sleep(step))), cx),
        }
    }

    fn continuation(&self, step: u32) -> Complete<W> {
        Complete::new(CompleteStep { execution: self.value.execution, step })
    }

    /// Names the job of an activity by its run, its input, and how often the run has begun that activity. So a run that is
    /// restored from a backup repeats it under the same idempotency key.
    fn job_id(&self, activity: &EncodedActivity, repeats: usize, target: &StepTarget) -> JobId {
        let (execution, is_awaited) = (self.value.execution, target.has_outcome());
        let name = format!("{execution} {} {is_awaited} {repeats} ", activity.name);
        let digest = sha256(&[name.as_bytes(), &activity.input].concat());
        let bits = u64::from_be_bytes(*digest.first_chunk().expect("it is longer"));
        JobId(Id::random(execution.time(), bits))
    }

    fn begin_step(
        &self,
        earlier: &[StepRecord],
        step: &mut StepRecord,
        input: StepInput,
        cx: &mut Cx<'_, W>,
    ) {
        let number = self.value.size.steps;
        let then = self.continuation(number);
        match (&step.target, input) {
            (StepTarget::Call { to, command }, StepInput::Body(body)) => {
                cx.request_then(request(to, *command, body), false, &then);
            }
            (StepTarget::Ask { to, query }, StepInput::Body(body)) => {
                cx.request_then(request(to, *query, body), true, &then);
            }
            (StepTarget::Send { to, command }, StepInput::Body(body)) => {
                cx.send_request(request(to, *command, body));
            }
            (StepTarget::Child { to }, StepInput::Body(input)) => {
                let start = StartRunFor { input, reply_to: cx.reply_address(&then) };
                cx.send_request(request(to, StartRunFor::TAG, start.encoded(cx.release()).into()));
            }
            (target, StepInput::Activity(activity)) => {
                let reply_to = target.has_outcome().then(|| cx.reply_address(&then));
                let repeats = earlier.iter().filter(|it| it.target == *target).count();
                let job = self.job_id(&activity, repeats, target);
                step.job = Some(activity.enqueue(job, reply_to, cx));
            }
            (_, StepInput::Body(_) | StepInput::Until(_) | StepInput::None) => {}
        }
        cx.put::<Steps>(&number, step);
    }

    fn cancel_step(&self, number: u32, step: &StepRecord, cx: &mut Cx<'_, W>) {
        if let Some(job) = &step.job {
            cx.cancel_activity(job);
        } else if let StepTarget::Child { to } = &step.target {
            let abandon = AbandonRun { reply_to: cx.reply_address(&self.continuation(number)) };
            cx.send_request(request(to, AbandonRun::TAG, abandon.encoded(cx.release()).into()));
        }
        cx.put::<Steps>(&number, step);
    }

    fn end(&mut self, outcome: &CallOutcome, cx: &mut Cx<'_, W>) {
        let head = &mut self.value;
        head.status = match outcome {
            CallOutcome::Reply { .. } => RunStatus::Completed,
            CallOutcome::Failed { problem, .. }
                if head.is_cancelled && problem.code == CANCELLED.code =>
            {
                RunStatus::Cancelled
            }
            CallOutcome::Failed { .. } => RunStatus::Failed,
        };
        (head.ended_at, head.parked) = (Some(cx.now()), None);
        cx.append::<Outcomes>(outcome);
        for waiter in head.parent.take().into_iter().chain(take(&mut head.waiters)) {
            cx.send_outcome(waiter, outcome.clone());
        }
        self.set_timer(Some((cx.now() + W::KEEP, WakeReason::Expiry)), cx);
    }

    /// Ends the run without its function. A run that has no valid replay can end in no other way.
    pub(crate) fn terminate(&mut self, cx: &mut Cx<'_, W>) {
        cx.allow_bulk();
        let mut steps: Vec<_> =
            read_all::<Steps, _>(self.value.size.steps, cx).into_iter().map(Some).collect();
        for event in read_all::<Events, _>(self.value.size.events, cx) {
            if let EventKind::Completed { step, .. } = event.kind {
                steps[step as usize] = None;
            }
        }
        let open = (0..).zip(steps).filter_map(|(number, step)| Some((number, step?)));
        for (number, step) in
            open.filter(|it| it.1.target.has_outcome() && !it.1.is_cancelled).take(OPEN_STEPS_MAX)
        {
            self.cancel_step(number, &StepRecord { is_cancelled: true, ..step }, cx);
        }
        self.value.is_cancelled = true;
        let problem = CANCELLED.because("The run was ended without its compensations.");
        self.end(&CallOutcome::failed(problem), cx);
    }

    /// Empties the journal. The next turn replays it, so a function that continues at once cannot hold up its shard.
    fn continue_as(&mut self, input: Vec<u8>, signals: Vec<EncodedCommand>, cx: &mut Cx<'_, W>) {
        let JournalSize { events, steps, .. } = take(&mut self.value.size);
        (0..events).for_each(|it| cx.remove::<Events>(&it));
        (0..steps).for_each(|it| cx.remove::<Steps>(&it));
        let started = self.begin_execution(input, cx);
        let cancelled = self.value.is_cancelled.then_some(EventKind::Cancelled);
        // The start comes last, so the function finds its signals, and does not begin if it is cancelled.
        for event in signals.into_iter().map(EventKind::Signalled).chain(cancelled).chain([started])
        {
            self.append(event, cx);
        }
        self.set_timer(Some((cx.now(), WakeReason::Replay)), cx);
    }
}

fn function<W: Workflow>(
    input: Vec<u8>,
    replay: Replay,
) -> LocalBoxFuture<'static, Result<Vec<u8>, Problem>> {
    Box::pin(async move {
        let input =
            W::decode(&input).unwrap_or_else(|it| park(format!("its input is unreadable: {it}")));
        let release = replay.0.borrow().release;
        Ok(input.run(&Flow::new(replay)).await?.encoded(release).into())
    })
}

fn request(to: &EntityAddress, tag: u16, body: Vec<u8>) -> StepRequest {
    StepRequest { to: to.clone(), tag, body: body.into() }
}
