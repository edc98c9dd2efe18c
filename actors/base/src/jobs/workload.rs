//! Simulation workload: producers, and workers of which some fail, hang or vanish. Each acknowledged job is done once or
//! is a dead letter, no attempt is one too many, an old lease counts for nothing, and groups keep their order.

use std::collections::{BTreeMap, BTreeSet};

use entity::setting::SettingValues;
use entity::{Id, Time};
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Probability, Rng, SettledWorld, Violation,
    ViolationContext, Workload, holds,
};

use crate::jobs::leases::CancelJob;
use crate::jobs::partition::{Configure, ReadJob};
use crate::jobs::queue::{QueueId, QueuePartitionId};
use crate::jobs::types::{
    Ending, Enqueue, EnqueueResults, Extend, ExtendResults, FailedAttempt, Finish, FinishResults,
    FinishedJob, JobBackoff, JobId, JobLease, JobStage, LeaseExtension, LeaseState, NewJob,
    QueueSettings, Start, Take, TakenJob, TakenJobs,
};

/// The first job of this workload.
const IDS_FROM: u128 = 7_000_000;

/// Attempts at each job.
const ATTEMPTS_MAX: u32 = 3;

pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    let queue = QueueId::system("jobs.simulated");
    let partitions = chance.within(1..=2).try_into().expect("a few");
    Box::new(JobsWorkload {
        clients: chance.within(2..=8).try_into().expect("a few"),
        groups: chance.within(1..=3),
        partitions: queue.partitions().take(partitions).collect(),
        pending: PendingOperations::default(),
        held: BTreeMap::new(),
        jobs: BTreeMap::new(),
    })
}

#[derive(Clone, Debug)]
enum JobCall {
    Enqueue(JobId),
    Take(QueuePartitionId),
    Extend,
    /// With the latest lease that was known when it began.
    Finish(FinishedJob, u64),
    Cancel,
}

/// Expected state of a job.
#[derive(Debug)]
struct JobModel {
    partition: QueuePartitionId,
    group: Option<String>,
    enqueued: OperationFate,
    /// Its number in the partition, once that is known.
    sequence: Option<u64>,
    /// All leases that were granted.
    leases: BTreeSet<u64>,
    /// Leases that were given back, or may have been.
    returned: u32,
    done: Option<OperationFate>,
    /// The lease under which it was completed.
    done_under: Option<u64>,
    cancelled: bool,
}

#[derive(Debug)]
struct JobsWorkload {
    clients: usize,
    groups: u64,
    partitions: Vec<QueuePartitionId>,
    pending: PendingOperations<JobCall>,
    /// The job that each client works on.
    held: BTreeMap<usize, (QueuePartitionId, TakenJob)>,
    jobs: BTreeMap<JobId, JobModel>,
}

impl JobsWorkload {
    fn enqueue(&mut self, client: usize, chance: &mut Rng) -> Call {
        let id = JobId(Id(IDS_FROM + self.jobs.len() as u128));
        let partition = chance.pick(&self.partitions).clone();
        let group = chance.below(2 * self.groups);
        let group = (group < self.groups).then(|| group.to_string());
        let is_delayed = group.is_none() && chance.hits(Probability(200_000));
        let start = if is_delayed { Start::After(2) } else { Start::Usual };
        let known = JobModel {
            partition: partition.clone(),
            group: group.clone(),
            enqueued: OperationFate::Unknown,
            sequence: None,
            leases: BTreeSet::new(),
            returned: 0,
            done: None,
            done_under: None,
            cancelled: false,
        };
        self.jobs.insert(id, known);
        self.pending.begin(client, JobCall::Enqueue(id));
        let job = NewJob { start, group, ..NewJob::new(id, &()) };
        Call::command(&partition, &Enqueue { jobs: vec![job] })
    }

    fn take(&mut self, client: usize, chance: &mut Rng) -> Call {
        let partition = chance.pick(&self.partitions).clone();
        self.pending.begin(client, JobCall::Take(partition.clone()));
        let take = Take { limit: 1, lease_seconds: None, worker: None, is_group_whole: false };
        Call::command(&partition, &take)
    }

    /// A worker extends its lease, finishes its job, or vanishes.
    fn work(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let (partition, taken) = self.held.remove(&client)?;
        let lease = taken.lease;
        if chance.hits(Probability(250_000)) {
            return None;
        }
        if chance.hits(Probability(200_000)) {
            self.held.insert(client, (partition.clone(), taken));
            self.pending.begin(client, JobCall::Extend);
            let (checkpoint, progress) = (Some("half".to_owned()), None);
            let extension = LeaseExtension { lease, seconds: 2, checkpoint, progress };
            return Some(Call::command(&partition, &Extend { leases: vec![extension] }));
        }
        let ending = match chance.below(5) {
            0 => Ending::Failed(FailedAttempt { error: "no".to_owned(), retry_seconds: None }),
            1 => Ending::Returned,
            _ => Ending::Done,
        };
        let job = self.jobs.get_mut(&lease.job)?;
        job.returned += u32::from(ending == Ending::Returned);
        if ending == Ending::Done {
            job.done.get_or_insert(OperationFate::Unknown);
        }
        let latest = job.leases.last().copied().unwrap_or_default();
        let finished = FinishedJob { lease, ending, checkpoint: None };
        self.pending.begin(client, JobCall::Finish(finished.clone(), latest));
        Some(Call::command(&partition, &Finish { jobs: vec![finished] }))
    }

    fn cancel(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let jobs: Vec<JobId> = self.jobs.keys().copied().collect();
        let job = *jobs.get(usize::try_from(chance.below(jobs.len() as u64 + 1)).ok()?)?;
        let known = self.jobs.get_mut(&job)?;
        known.cancelled = true;
        self.pending.begin(client, JobCall::Cancel);
        Some(Call::command(&known.partition, &CancelJob { job }))
    }

    fn learn_taken(&mut self, taken: &TakenJob) -> Result<(), String> {
        let JobLease { job, fence } = taken.lease;
        let known = self.jobs.get_mut(&job).ok_or(format!("{job} was never enqueued"))?;
        holds(known.leases.insert(fence), || format!("lease {fence} of {job} is given twice"))?;
        let is_over = known.done_under.is_some_and(|it| it < fence);
        holds(!is_over, || format!("{job} is done, and handed out again"))?;
        known.sequence = Some(taken.sequence);
        let attempts =
            u32::try_from(known.leases.len()).expect("few").saturating_sub(known.returned);
        holds(attempts <= ATTEMPTS_MAX, || format!("{job} is tried too often: {known:?}"))
    }

    fn learn_finished(
        &mut self,
        it: &FinishedJob,
        latest: u64,
        counted: bool,
    ) -> Result<(), String> {
        let known = self.jobs.get_mut(&it.lease.job).expect("it was taken");
        holds(!counted || latest <= it.lease.fence, || {
            format!("an old lease counts, and {latest} was given: {it:?}")
        })?;
        if it.ending == Ending::Done && counted {
            known.done_under = Some(it.lease.fence);
            let before = known.done.replace(OperationFate::Done);
            holds(before != Some(OperationFate::Done), || {
                format!("{} is done twice", it.lease.job)
            })?;
        }
        Ok(())
    }

    /// A job of a group begins when all before it have ended.
    fn check_groups(&self) -> Result<(), String> {
        let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (id, known) in &self.jobs {
            let (Some(group), Some(sequence)) = (&known.group, known.sequence) else { continue };
            let ends = (known.leases.first(), known.leases.last());
            groups.entry((&known.partition, group)).or_default().push((sequence, ends, id));
        }
        for jobs in groups.values_mut() {
            jobs.sort_unstable();
            for pair in jobs.windows(2) {
                let ((_, (_, last), before), (_, (first, _), job)) = (pair[0], pair[1]);
                let is_late = last.zip(first).is_none_or(|(last, first)| last < first);
                holds(is_late, || format!("{job} began before {before} had ended"))?;
            }
        }
        Ok(())
    }

    fn check_job(&self, id: JobId, view: &mut SettledWorld<'_>) -> Result<(), String> {
        let known = &self.jobs[&id];
        let Ok(job) = view.ask_or_refusal(&known.partition, &ReadJob { job: id })? else {
            let may_be_gone =
                known.enqueued != OperationFate::Done || known.done.is_some() || known.cancelled;
            return holds(may_be_gone, || format!("{id} is lost: {known:?}"));
        };
        holds(known.done != Some(OperationFate::Done), || {
            format!("{id} is done, and still there: {job:?}")
        })?;
        let is_running = matches!(job.stage, JobStage::Running(_) | JobStage::Delayed(_));
        holds(!is_running || !view.is_at_rest(), || format!("{id} waits for ever: {job:?}"))?;
        let is_dead = matches!(job.stage, JobStage::Dead(_));
        let is_tried = job.attempts >= ATTEMPTS_MAX;
        holds(is_running || is_dead == is_tried, || format!("{id} has another chance: {job:?}"))
    }
}

impl Workload for JobsWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn ground(&mut self, _: &mut Rng) -> Vec<Call> {
        let settings = QueueSettings {
            attempts_max: Some(ATTEMPTS_MAX),
            backoff: JobBackoff { first_seconds: 1, max_seconds: 2 },
            lease_seconds: 2,
            ..QueueSettings::default()
        };
        let configure = Configure { settings: Some(settings), changed_at: Time(1) };
        self.partitions.iter().map(|it| Call::command(it, &configure)).collect()
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        if let Some(call) = self.work(client, chance) {
            return Some(call);
        }
        if chance.hits(Probability(30_000))
            && let Some(call) = self.cancel(client, chance)
        {
            return Some(call);
        }
        Some(if chance.hits(Probability(400_000)) {
            self.enqueue(client, chance)
        } else {
            self.take(client, chance)
        })
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        match self.pending.end(client) {
            JobCall::Enqueue(id) => {
                let known = self.jobs.get_mut(&id).expect("it was begun");
                known.enqueued = OperationFate::of(done);
                holds(known.enqueued != OperationFate::Refused, || format!("{id} is refused"))?;
                let reply = done.reply::<EnqueueResults>();
                known.sequence = reply.map(|it| it.jobs[0].sequence).or(known.sequence);
            }
            JobCall::Take(partition) => {
                for taken in done.reply::<TakenJobs>().map_or(Vec::new(), |it| it.jobs) {
                    self.learn_taken(&taken)?;
                    self.held.insert(client, (partition.clone(), taken));
                }
            }
            JobCall::Extend => {
                let state = done.reply::<ExtendResults>().map(|it| it.leases[0]);
                if state.is_some_and(|it| it != LeaseState::Held) {
                    self.held.remove(&client);
                }
            }
            JobCall::Finish(finished, latest) => {
                if let Some(reply) = done.reply::<FinishResults>() {
                    self.learn_finished(&finished, latest, reply.counted[0])?;
                }
            }
            JobCall::Cancel => {}
        }
        self.check_groups()
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        for (id, known) in &self.jobs {
            self.check_job(*id, view).under(&known.partition)?;
        }
        Ok(())
    }
}
