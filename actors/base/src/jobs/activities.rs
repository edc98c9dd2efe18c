//! Activities as jobs: their outcome goes back to the entity that has started them, and their rate is limited.
//!
//! The record that removes a job sends its outcome, so that arrives exactly once. A job whose failure was reported is no
//! dead letter.

use std::panic::resume_unwind;
use std::time::Duration;

use data_encoding::BASE64_NOPAD;
use entity::activity::ActivityOptions;
use entity::builtin::prelude::*;
use entity::call::{CallOutcome, Continuation, ReplyAddress};
use entity::limits::OUTCOME_BYTES_MAX;
use entity::registry::UndecodableRequest;
use entity::transaction::{TransactionLimit, UnwindReason};
use entity::{Key, Release};

use crate::jobs::partition::{Cx, JobState, QueuePartition};
use crate::jobs::queue::QueueId;
use crate::jobs::types::{
    Ending, Enqueue, EnqueueError, FinishedJob, JobId, JobLease, JobLocation, NewJob,
    PAYLOAD_BYTES_MAX, QueueSettings,
};

/// Longest encoded input of an activity, in bytes. The payload of its job is that in base 64.
pub const ACTIVITY_INPUT_BYTES_MAX: usize = PAYLOAD_BYTES_MAX / 4 * 3;

/// The window of [`ActivityOptions::per_second`].
const RATE_WINDOW: Duration = Duration::from_secs(1);

/// Attempts that begin within this time leave the window together, which bounds the size of a [`RateWindow`].
const RATE_STEP: Duration = Duration::from_millis(10);

/// Starts activities from a handler.
pub trait RunActivities<E: Entity> {
    /// Runs an activity, if and once this transaction commits. If it fails for good, it is a dead letter of its queue.
    fn run<A: Activity>(&mut self, activity: &A) -> JobLocation;

    /// As [`RunActivities::run`]. The result or failure comes back exactly once, to the `#[reply]` handler of `then`.
    fn run_then<A: Activity, T: Continuation<Kind = E, Outcome = Finished<A>>>(
        &mut self,
        activity: &A,
        then: &T,
    ) -> JobLocation;

    /// Cancels an activity, unless it has ended. Its outcome still comes back.
    fn cancel_activity(&mut self, job: &JobLocation);
}

impl<E: Entity> RunActivities<E> for Context<'_, E> {
    fn run<A: Activity>(&mut self, activity: &A) -> JobLocation {
        EncodedActivity::of(activity, self.release()).enqueue(JobId(self.id()), None, self)
    }

    fn run_then<A: Activity, T: Continuation<Kind = E, Outcome = Finished<A>>>(
        &mut self,
        activity: &A,
        then: &T,
    ) -> JobLocation {
        let reply_to = self.reply_address(then);
        EncodedActivity::of(activity, self.release()).enqueue(
            JobId(self.id()),
            Some(reply_to),
            self,
        )
    }

    fn cancel_activity(&mut self, job: &JobLocation) {
        self.send(&job.partition, &CancelActivity { job: job.job });
    }
}

/// An activity with its encoded input.
#[derive(Clone, Debug)]
pub struct EncodedActivity {
    pub name: &'static str,
    pub input: Vec<u8>,
    per_second: Option<u32>,
}

impl EncodedActivity {
    pub fn of<A: Activity>(activity: &A, release: Release) -> Self {
        let input = activity.encoded(release).into();
        Self { name: A::NAME, input, per_second: A::OPTIONS.per_second }
    }

    /// Sends it to its queue. An input above [`ACTIVITY_INPUT_BYTES_MAX`] refuses the command.
    pub fn enqueue<E: Entity>(
        self,
        job: JobId,
        reply_to: Option<ReplyAddress>,
        cx: &mut Context<'_, E>,
    ) -> JobLocation {
        if self.input.len() > ACTIVITY_INPUT_BYTES_MAX {
            resume_unwind(Box::new(UnwindReason::Limit(TransactionLimit::BodyBytes)));
        }
        // The message would be skipped.
        if !cx.supports::<EnqueueActivity>() {
            resume_unwind(Box::new(UndecodableRequest));
        }
        let (queue, per_second) = (QueueId::of_activity(self.name), self.per_second);
        // One partition counts all attempts of a limited activity.
        let partition = if per_second.is_some() {
            queue.first_partition()
        } else {
            queue.partition_of(&job.to_bytes())
        };
        let payload = BASE64_NOPAD.encode(&self.input);
        cx.send(&partition, &EnqueueActivity { job, payload, reply_to, per_second });
        JobLocation { partition, job }
    }
}

/// The settings of an activity's queue.
pub fn activity_settings(options: &ActivityOptions) -> QueueSettings {
    let (attempts_max, running_max) = (Some(options.attempts), options.at_once);
    QueueSettings { attempts_max, running_max, ..QueueSettings::default() }
}

/// The encoded input of an activity, from the payload of its job.
pub fn activity_input(payload: &str) -> Option<Vec<u8>> {
    BASE64_NOPAD.decode(payload.as_bytes()).ok()
}

/// The report of an attempt that has succeeded.
#[data]
pub struct CompletedActivity {
    pub lease: JobLease,
    /// The encoded result; none if it has more than [`OUTCOME_BYTES_MAX`].
    pub result: Option<Vec<u8>>,
}

impl CompletedActivity {
    pub fn new(lease: JobLease, result: &[u8]) -> Self {
        Self { lease, result: (result.len() <= OUTCOME_BYTES_MAX).then(|| result.to_vec()) }
    }
}

/// Most reports in one [`CompleteActivities`]. Their outcomes and continuations fit into the effects of a command.
pub const COMPLETED_MAX: usize = 200;

tables! {
    /// The receivers of the outcomes of jobs.
    18: pub ReplyAddresses "reply_addresses": JobId => ReplyAddress;
    /// The recent attempts of a queue with a limited rate; one row at most.
    19: pub Rates "rates": () => RateWindow;
}

/// The attempts that have begun within the last second.
#[data]
#[derive(Default)]
pub struct RateWindow {
    per_second: u32,
    /// When attempts leave the window, and their number. Earliest first.
    attempts: Vec<(Time, u32)>,
}

#[handlers(activities)]
impl QueuePartition {
    /// Enqueues an activity.
    #[command(24)]
    #[data(release = 5)]
    fn enqueue_activity(
        &mut self,
        cx: &mut Context,
        job: JobId,
        /// At most [`PAYLOAD_BYTES_MAX`].
        payload: String,
        reply_to: Option<ReplyAddress>,
        /// The limit of the queue from now on.
        per_second: Option<u32>,
    ) -> Result<(), EnqueueError> {
        let (was, window) = (self.takeable(cx), cx.get::<Rates>(&()));
        if window.as_ref().map(|it| it.per_second) != per_second {
            match per_second {
                Some(per_second) => {
                    cx.put::<Rates>(&(), &RateWindow { per_second, ..window.unwrap_or_default() });
                }
                None => cx.remove::<Rates>(&()),
            }
            self.announce(was, cx);
        }
        if let Some(reply_to) = reply_to {
            cx.put::<ReplyAddresses>(&job, &reply_to);
        }
        self.enqueue(Enqueue { jobs: vec![NewJob::of_text(job, payload)] }, cx).map(drop)
    }

    /// Reports results. As with `Finish`, only the last lease of a job counts.
    #[command(25, frees_space)]
    #[data(release = 5)]
    fn complete_activities(
        &mut self,
        cx: &mut Context,
        /// At most [`COMPLETED_MAX`].
        jobs: Vec<CompletedActivity>,
    ) {
        let was = self.takeable(cx);
        for CompletedActivity { lease, result } in jobs {
            // Taken first, or the deletion of the job would report it as cancelled.
            let reply_to = take_reply_address(lease.job, cx);
            let done = FinishedJob { lease, ending: Ending::Done, checkpoint: None };
            let (is_counted, Some(reply_to)) = (self.finish_job(done, cx), reply_to) else {
                continue;
            };
            if !is_counted {
                cx.put::<ReplyAddresses>(&lease.job, &reply_to);
            } else if let Some(bytes) = result {
                cx.send_outcome(reply_to, CallOutcome::Reply { bytes });
            } else {
                let (cause, error) = (ActivityFailure::ResultTooLarge, String::new());
                send_failure(reply_to, &ActivityError { cause, error, may_have_effect: true }, cx);
            }
        }
        self.announce(was, cx);
    }

    /// As `CancelJob`, and does nothing if the job has ended.
    #[command(26, frees_space)]
    #[data(release = 5)]
    fn cancel_activity(&mut self, cx: &mut Context, job: JobId) {
        self.cancel_job(cx, job).unwrap_or_default();
    }
}

impl QueuePartition {
    /// Reports a job that is being deleted without a result.
    pub(super) fn report_cancelled(&self, id: JobId, cx: &mut Cx<'_>) {
        let Some(reply_to) = take_reply_address(id, cx) else { return };
        let past = match self.find(id, cx) {
            JobState::Queued(past) => past,
            JobState::Delayed(waiting) => waiting.past,
            JobState::Running(running) => running.past,
            JobState::Dead(dead) => dead.past,
        };
        let (cause, error) = (ActivityFailure::Cancelled, past.error.unwrap_or_default());
        send_failure(
            reply_to,
            &ActivityError { cause, error, may_have_effect: past.fence > 0 },
            cx,
        );
    }

    /// Counts an attempt that begins.
    pub(super) fn count_attempt(&mut self, cx: &mut Cx<'_>) {
        let Some(mut window) = rate_window(cx) else { return };
        let leaves_at = cx.now() + RATE_WINDOW;
        match window.attempts.last_mut().filter(|it| it.0 >= leaves_at) {
            Some(last) => last.1 += 1,
            None => window.attempts.push((leaves_at + RATE_STEP, 1)),
        }
        self.schedule_wake_up(window.attempts[0].0, cx);
        cx.put::<Rates>(&(), &window);
    }
}

/// How many more attempts the rate allows now.
pub(super) fn rate_room(cx: &Cx<'_>) -> u64 {
    rate_window(cx).map_or(u64::MAX, |window| {
        window.per_second.saturating_sub(window.attempts.iter().map(|it| it.1).sum()).into()
    })
}

/// Forgets the attempts that have left the window. Returns when the next ones leave.
pub(super) fn slide_rate_window(cx: &mut Cx<'_>) -> Option<Time> {
    let (mut window, now) = (rate_window(cx)?, cx.now());
    if window.attempts.extract_if(.., |it| it.0 <= now).count() > 0 {
        cx.put::<Rates>(&(), &window);
    }
    window.attempts.first().map(|it| it.0)
}

fn rate_window(cx: &Cx<'_>) -> Option<RateWindow> {
    QueueId::is_of_activity(cx.key_bytes()).then(|| cx.get::<Rates>(&()))?
}

/// The receiver of a job's outcome, if it has one. Other queues do not pay for the read.
pub(super) fn reply_address(id: JobId, cx: &Cx<'_>) -> Option<ReplyAddress> {
    QueueId::is_of_activity(cx.key_bytes()).then(|| cx.get::<ReplyAddresses>(&id))?
}

pub(super) fn take_reply_address(id: JobId, cx: &mut Cx<'_>) -> Option<ReplyAddress> {
    let reply_to = reply_address(id, cx)?;
    // The outcomes of a full `Finish` may exceed the usual limit of a command.
    cx.allow_bulk();
    cx.remove::<ReplyAddresses>(&id);
    Some(reply_to)
}

pub(super) fn send_failure(reply_to: ReplyAddress, error: &ActivityError, cx: &mut Cx<'_>) {
    cx.send_outcome(reply_to, CallOutcome::refused(error, cx.release()));
}
