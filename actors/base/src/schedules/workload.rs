//! Simulation workload: schedules that run every minute, and are paused and resumed. Each run enqueues one job.

use std::ops::RangeInclusive;
use std::time::Duration;

use entity::setting::SettingValues;
use entity::{Id, Time};
use workload::{
    Call, CallOutcome, OperationFate, PendingOperations, Probability, Rng, SettledWorld, Violation,
    ViolationContext, Workload, holds,
};

use crate::accounts::api::UserId;
use crate::jobs::api::{
    Configure, Priority, QueueId, QueueOwnerId, QueuePartitionId, QueueSettings, ReadPartition,
};
use crate::schedules::calendar_time::CalendarTime;
use crate::schedules::owner::{PauseSchedule, PreviewSchedule, ReadSchedule};
use crate::schedules::schedule_name::ScheduleName;
use crate::schedules::types::{Missed, SchedulePreview, ScheduleView, SetSchedule};
use crate::zone::Zone;

/// The account that has the schedules.
const OWNER: QueueOwnerId = QueueOwnerId(Id(9_000_000));

/// Time between two runs.
const MINUTE: Duration = Duration::from_mins(1);

pub fn workload(chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    Box::new(SchedulesWorkload {
        clients: chance.within(1..=4).try_into().expect("a few"),
        schedules_max: chance.within(1..=6).try_into().expect("a few"),
        minute: None,
        schedules: Vec::new(),
        pending: PendingOperations::default(),
    })
}

#[derive(Debug)]
enum ScheduleCall {
    Preview,
    Set(usize),
    Pause,
}

/// Expected state of a schedule. Its name is its number, and that of its queue.
#[derive(Debug)]
struct ScheduleModel {
    start: Time,
    is_collapsed: bool,
    fate: OperationFate,
    /// How often it runs at most.
    runs: u64,
}

#[derive(Debug)]
struct SchedulesWorkload {
    clients: usize,
    schedules_max: usize,
    /// A full minute that was in the future at the time of a preview.
    minute: Option<Time>,
    schedules: Vec<ScheduleModel>,
    pending: PendingOperations<ScheduleCall>,
}

fn name(number: usize) -> ScheduleName {
    number.to_string().parse().expect("digits are a name")
}

fn partition(number: usize) -> QueuePartitionId {
    let queue = QueueId::of_account(UserId(OWNER.0), &number.to_string());
    queue.expect("digits are a name").partitions().next().expect("it has one")
}

impl SchedulesWorkload {
    fn set(&mut self, client: usize, minute: Time, chance: &mut Rng) -> Call {
        let number = self.schedules.len();
        let start = minute + MINUTE * u32::try_from(chance.below(3)).expect("a few");
        let (runs, is_collapsed) = (chance.within(1..=5), chance.hits(Probability(300_000)));
        self.schedules.push(ScheduleModel {
            start,
            is_collapsed,
            fate: OperationFate::Unknown,
            runs,
        });
        self.pending.begin(client, ScheduleCall::Set(number));
        let set = SetSchedule {
            name: name(number),
            queue: number.to_string(),
            payload: String::new(),
            priority: Priority::Normal,
            start: CalendarTime::Utc(start),
            zone: Zone::default(),
            rule: Some(format!("FREQ=MINUTELY;COUNT={runs}")),
            except: Vec::new(),
            missed: if is_collapsed { Missed::Once } else { Missed::All },
        };
        Call::command(&OWNER, &set)
    }

    /// How many jobs a schedule may have enqueued when all its time has passed, or some of it.
    fn allowed(&self, number: usize, is_over: bool) -> RangeInclusive<u64> {
        let ScheduleModel { is_collapsed, fate, runs, .. } = self.schedules[number];
        match fate {
            OperationFate::Refused => 0..=0,
            OperationFate::Done if is_over && is_collapsed => 1..=runs,
            OperationFate::Done if is_over => runs..=runs,
            OperationFate::Done | OperationFate::Unknown => 0..=runs,
        }
    }
}

impl Workload for SchedulesWorkload {
    fn clients(&self) -> usize {
        self.clients
    }

    fn ground(&mut self, _: &mut Rng) -> Vec<Call> {
        let settings = Some(QueueSettings::default());
        let configure = Configure { settings, changed_at: Time(1) };
        (0..self.schedules_max).map(|it| Call::command(&partition(it), &configure)).collect()
    }

    fn next(&mut self, client: usize, chance: &mut Rng) -> Option<Call> {
        let Some(minute) = self.minute else {
            self.pending.begin(client, ScheduleCall::Preview);
            let (start, zone) = (CalendarTime::Utc(Time(0)), Zone::default());
            let rule = Some("FREQ=MINUTELY".to_owned());
            return Some(Call::query(&OWNER, &PreviewSchedule { start, zone, rule }));
        };
        let count = self.schedules.len();
        if count == 0 || (count < self.schedules_max && chance.hits(Probability(200_000))) {
            return Some(self.set(client, minute, chance));
        }
        self.pending.begin(client, ScheduleCall::Pause);
        let number = usize::try_from(chance.below(count as u64)).expect("a few");
        let is_paused = chance.hits(Probability(300_000));
        Some(Call::command(&OWNER, &PauseSchedule { name: name(number), is_paused }))
    }

    fn learn(&mut self, client: usize, done: &CallOutcome) -> Result<(), String> {
        match self.pending.end(client) {
            ScheduleCall::Preview => {
                let next = done.reply::<SchedulePreview>().map(|it| it.upcoming[0].at);
                self.minute = self.minute.or(next);
            }
            ScheduleCall::Set(number) => {
                let known = &mut self.schedules[number];
                known.fate = OperationFate::of(done);
                // Some runs may have been due before the schedule was created.
                if let Some(first) = done.reply::<ScheduleView>().map(|it| it.upcoming[0].at) {
                    known.runs -= first.since(known.start).as_secs() / MINUTE.as_secs();
                }
            }
            ScheduleCall::Pause => {}
        }
        Ok(())
    }

    fn check(&mut self, view: &mut SettledWorld<'_>) -> Result<(), Violation> {
        for number in 0..self.schedules.len() {
            let found = view.ask_or_refusal(&OWNER, &ReadSchedule { name: name(number) })?;
            let is_over = view.is_at_rest() && !found.is_ok_and(|it| it.is_paused);
            let counts = view.ask(&partition(number), &ReadPartition {})?.counts;
            let allowed = self.allowed(number, is_over);
            holds(allowed.contains(&counts.ready), || {
                let known = &self.schedules[number];
                format!(
                    "schedule {number} has enqueued {}, not {allowed:?}: {known:?}",
                    counts.ready
                )
            })
            .under(&partition(number))?;
        }
        Ok(())
    }
}
