//! Log entity: the deliveries of one webhook. Each pending delivery has a job, enqueued in the record that made it pending.
//!
//! A retry is a new job. A job that the queue retries would keep its place in its group, so a few events that a receiver
//! always refuses would hold up all its others.

use std::time::Duration;

use base::erasure::{Erasure, TextSource, sources_of};
use base::jobs::api::{Enqueue, JobId, NewJob, Start};
use base::page::page;
use entity::registry::Rows;
use entity::transaction::Order;
use entity::{Answer, Context, Entity, Handle, Id, Never, Setting, Table, Time, data};

use crate::json::AnyJson;
use crate::syntax::need;
use crate::webhooks::api::WebhookDeliveryState::{Delivered, Failed, Pending};
use crate::webhooks::api::{
    ATTEMPTS_MAX, AddPayloads, AttemptReport, BATCH_MAX, ExpirePayloads, ListPayloads, ReadPayload,
    RecordAttempts, ReplayPayload, ReplayPayloads, WebhookCounts, WebhookDelivery,
    WebhookDeliveryList, WebhookDeliveryState, WebhookError, WebhookJob, WebhookLogs,
    WebhookPayload, attempts_queue,
};

pub(super) type Cx<'a> = Context<'a, WebhookLog>;

/// The age at which a delivery is removed, in hours. It is the setting of the event logs, which the cluster declares, so
/// that a deleted text expires in both places together.
enum KeptHours {}

impl Setting for KeptHours {
    const NAME: &'static str = "events.kept_hours";
    const DEFAULT: u64 = 7 * 24;
    const MIN: u64 = 1;
    const MAX: u64 = 366 * 24;
}

/// Longest interval between removals of old deliveries, so that a lowered setting takes effect.
const EXPIRY_PERIOD_MAX: Duration = Duration::from_hours(24);

/// Shortest interval between removals of old deliveries.
pub(super) const EXPIRY_PERIOD: Duration = Duration::from_hours(1);

/// Most successful deliveries that are kept.
const DELIVERED_MAX: u64 = 100_000;

/// The totals of a log; the deliveries are in tables.
#[data]
#[derive(Default)]
pub(super) struct WebhookLog {
    counts: WebhookCounts,
    /// No successful delivery has a lower id, so the removed rows before it are not scanned again.
    delivered_from: Id,
    /// Whether a wake-up for the expiry is set.
    is_expiring: bool,
}

impl Entity for WebhookLog {
    type Kind = WebhookLogs;
    type Tables = (Rows<Deliveries>, Rows<Payloads>, Rows<States>);
}

/// The deliveries without their payloads, oldest first.
pub(super) enum Deliveries {}

impl Table for Deliveries {
    const NAME: &'static str = "deliveries";
    const TAG: u8 = 1;
    type Key = Id;
    type Row = WebhookDelivery;
}

/// The payloads, which are written once.
pub(super) enum Payloads {}

impl Table for Payloads {
    const NAME: &'static str = "payloads";
    const TAG: u8 = 2;
    type Key = Id;
    type Row = AnyJson;
}

/// Index of the deliveries by state.
pub(super) enum States {}

impl Table for States {
    const NAME: &'static str = "states";
    const TAG: u8 = 3;
    type Key = (u8, Id);
    type Row = ();
}

impl Handle<AddPayloads> for WebhookLog {
    fn handle(&mut self, add: AddPayloads, cx: &mut Cx<'_>) -> Result<(), WebhookError> {
        need(add.payloads.len() <= BATCH_MAX, "payloads", "fewer items")?;

        cx.prefetch::<Deliveries>(add.payloads.iter().map(|it| it.id));
        let mut jobs = Vec::new();
        for WebhookPayload { id, event, body } in add.payloads {
            if cx.get::<Deliveries>(&id).is_some() {
                continue;
            }
            cx.put::<Payloads>(&id, &body);
            let delivery = WebhookDelivery {
                id,
                event,
                created_at: id.time(),
                state: Pending,
                version: 0,
                failure_count: 0,
                next_attempt_at: None,
                attempts: Vec::new(),
                payload: None,
            };
            jobs.push(self.schedule(delivery, cx.now(), cx));
        }

        enqueue(jobs, cx);
        self.schedule_expiry(cx.now(), cx);
        Ok(())
    }
}

impl Handle<RecordAttempts> for WebhookLog {
    fn handle(&mut self, record: RecordAttempts, cx: &mut Cx<'_>) -> Result<(), WebhookError> {
        need(record.reports.len() <= BATCH_MAX, "reports", "fewer items")?;

        self.trim(cx);
        cx.prefetch::<Deliveries>(record.reports.iter().map(|it| it.job.delivery));
        let jobs = record.reports.into_iter().filter_map(|it| self.record(it, cx)).collect();
        enqueue(jobs, cx);
        Ok(())
    }
}

impl Handle<ReplayPayload> for WebhookLog {
    fn handle(&mut self, it: ReplayPayload, cx: &mut Cx<'_>) -> Result<(), WebhookError> {
        let delivery = cx.get::<Deliveries>(&it.delivery).ok_or(WebhookError::DeliveryUnknown)?;
        self.replay(vec![delivery], cx);
        Ok(())
    }
}

impl Handle<ReplayPayloads> for WebhookLog {
    fn handle(&mut self, it: ReplayPayloads, cx: &mut Cx<'_>) -> Result<(), Never> {
        // The range of the scan must not depend on the time: a handler may run again for rows that are not in memory.
        let mut found = in_state(it.state, (it.from, Id::MAX), Order::Up, BATCH_MAX + 1, cx);
        let until = it.until.unwrap_or(Time::MAX).min(cx.now());
        found.retain(|(id, _)| id.time() < until);
        if found.len() > BATCH_MAX
            && let Some((from, _)) = found.pop()
        {
            cx.wake_at(cx.now(), &ReplayPayloads { from, until: Some(until), ..it });
        }
        self.replay(found.into_iter().map(|it| it.1).collect(), cx);
        Ok(())
    }
}

impl Handle<ExpirePayloads> for WebhookLog {
    fn handle(&mut self, it: ExpirePayloads, cx: &mut Cx<'_>) -> Result<(), Never> {
        let retention = Duration::from_hours(cx.setting::<KeptHours>());
        let rows = cx.scan::<Deliveries>(&it.from, BATCH_MAX).into_iter();
        let (old, kept): (Vec<_>, Vec<_>) =
            rows.partition(|(id, _)| it.is_deleted || cx.now().since(id.time()) >= retention);
        for (id, delivery) in &old {
            self.remove(*id, delivery.state, cx);
        }

        if let Some((last, _)) = old.get(BATCH_MAX - 1) {
            cx.wake_at(cx.now(), &ExpirePayloads { from: *last, ..it });
        } else if !it.is_deleted {
            self.is_expiring = false;
            let due = kept.first().map_or(cx.now(), |(id, _)| id.time() + retention);
            self.schedule_expiry(due, cx);
        }
        Ok(())
    }
}

impl Answer<ListPayloads> for WebhookLog {
    fn answer(&self, it: ListPayloads, cx: &Cx<'_>) -> Result<WebhookDeliveryList, Never> {
        let (before, limit) = (it.cursor.unwrap_or(Id::MAX), it.limit.items());
        let rows = match it.state {
            Some(state) => in_state(state, (Id::MIN, before), Order::Down, limit + 1, cx),
            None => cx.scan_back::<Deliveries>(&before, limit + 1),
        };
        let (rows, next) = page(rows, limit);
        let items = rows.into_iter().map(|it| it.1).collect();
        Ok(WebhookDeliveryList { items, next, counts: self.counts })
    }
}

impl Answer<ReadPayload> for WebhookLog {
    fn answer(&self, it: ReadPayload, cx: &Cx<'_>) -> Result<WebhookDelivery, WebhookError> {
        let delivery = cx.get::<Deliveries>(&it.delivery).ok_or(WebhookError::DeliveryUnknown)?;
        Ok(WebhookDelivery { payload: cx.get::<Payloads>(&it.delivery), ..delivery })
    }
}

impl WebhookDelivery {
    /// Whether a job is the one that makes its next attempt.
    pub fn awaits(&self, job: WebhookJob) -> bool {
        self.state == Pending && (self.version == job.version || probe::mutant!(StaleAttemptCounts))
    }
}

impl WebhookLog {
    /// Returns the job of the retry, if there is one.
    fn record(&mut self, report: AttemptReport, cx: &mut Cx<'_>) -> Option<NewJob> {
        let AttemptReport { job, attempt, retry_seconds } = report;
        let mut delivery = cx.get::<Deliveries>(&job.delivery).filter(|it| it.awaits(job))?;
        self.unindex(delivery.id, Pending, cx);
        let is_success = attempt.is_success();
        delivery.failure_count += u32::from(!is_success);
        if delivery.attempts.len() == ATTEMPTS_MAX {
            delivery.attempts.remove(0);
        }
        delivery.attempts.push(attempt);
        if let Some(seconds) = retry_seconds.filter(|_| !is_success) {
            let millis = u64::from(seconds) * 1_000;
            let pause = Duration::from_millis(millis + cx.entropy() % (millis / 10 + 1));
            return Some(self.schedule(delivery, cx.now() + pause, cx));
        }
        let state = if is_success { Delivered } else { Failed };
        self.store(&WebhookDelivery { state, next_attempt_at: None, ..delivery }, cx);
        None
    }

    fn replay(&mut self, deliveries: Vec<WebhookDelivery>, cx: &mut Cx<'_>) {
        let mut jobs = Vec::new();
        for delivery in deliveries {
            self.unindex(delivery.id, delivery.state, cx);
            jobs.push(self.schedule(
                WebhookDelivery { failure_count: 0, ..delivery },
                cx.now(),
                cx,
            ));
        }
        enqueue(jobs, cx);
    }

    /// Stores a delivery that is not in the index as pending, which voids its earlier job.
    fn schedule(&mut self, it: WebhookDelivery, at: Time, cx: &mut Cx<'_>) -> NewJob {
        let (webhook, version) = (cx.key(), it.version + 1);
        let job = NewJob::new(JobId(cx.id()), &WebhookJob { webhook, delivery: it.id, version });
        self.store(
            &WebhookDelivery { state: Pending, version, next_attempt_at: Some(at), ..it },
            cx,
        );
        let start = if at > cx.now() { Start::At(at) } else { Start::Usual };
        NewJob { start, group: Some(webhook.to_string()), ..job }
    }

    fn store(&mut self, delivery: &WebhookDelivery, cx: &mut Cx<'_>) {
        if delivery.state == Delivered {
            self.delivered_from = self.delivered_from.min(delivery.id);
        }
        *self.count(delivery.state) += 1;
        cx.put::<States>(&(delivery.state as u8, delivery.id), &());
        cx.put::<Deliveries>(&delivery.id, delivery);
    }

    fn unindex(&mut self, id: Id, state: WebhookDeliveryState, cx: &mut Cx<'_>) {
        *self.count(state) -= 1;
        cx.remove::<States>(&(state as u8, id));
    }

    pub(super) fn remove(&mut self, id: Id, state: WebhookDeliveryState, cx: &mut Cx<'_>) {
        self.unindex(id, state, cx);
        cx.remove::<Deliveries>(&id);
        cx.remove::<Payloads>(&id);
    }

    /// Removes a batch of the oldest successful deliveries, if there are that many too many.
    fn trim(&mut self, cx: &mut Cx<'_>) {
        if self.counts.delivered >= DELIVERED_MAX + BATCH_MAX as u64 {
            for ((_, id), ()) in
                cx.scan::<States>(&(Delivered as u8, self.delivered_from), BATCH_MAX)
            {
                self.delivered_from = id;
                self.remove(id, Delivered, cx);
            }
        }
    }

    fn schedule_expiry(&mut self, due: Time, cx: &mut Cx<'_>) {
        if !self.is_expiring && self.counts != WebhookCounts::default() {
            self.is_expiring = true;
            let at = due.clamp(cx.now() + EXPIRY_PERIOD, cx.now() + EXPIRY_PERIOD_MAX);
            cx.wake_at(at, &ExpirePayloads { from: Id::MIN, is_deleted: false });
        }
    }

    fn count(&mut self, state: WebhookDeliveryState) -> &mut u64 {
        match state {
            Pending => &mut self.counts.pending,
            Delivered => &mut self.counts.delivered,
            Failed => &mut self.counts.failed,
        }
    }
}

fn in_state(
    state: WebhookDeliveryState,
    (from, to): (Id, Id),
    order: Order,
    limit: usize,
    cx: &Cx<'_>,
) -> Vec<(Id, WebhookDelivery)> {
    let keys = cx.scan_range::<States>((&(state as u8, from), &(state as u8, to)), order, limit);
    let ids = keys.iter().map(|((_, id), ())| *id);
    cx.prefetch::<Deliveries>(ids.clone());
    ids.map(|id| (id, cx.get::<Deliveries>(&id).expect("the index has it"))).collect()
}

fn enqueue(jobs: Vec<NewJob>, cx: &mut Cx<'_>) {
    if let Some(partition) = jobs.first().map(|it| it.partition(&attempts_queue())) {
        cx.send(&partition, &Enqueue { jobs });
    }
}

// Erasure in the log of a webhook: the deliveries of deleted accounts, posts and messages.

/// Removes the deliveries of deleted accounts from one page of the log.
#[data]
pub struct ErasePayloads {
    /// The accounts and their events.
    pub erasure: Erasure,
    /// The lowest id.
    pub from: Id,
}

/// The result of [`ErasePayloads`].
#[data]
pub struct ErasedPayloads {
    /// Where the next page begins, if there is one.
    pub next: Option<Id>,
}

/// Asks which texts the deliveries on one page of the log have.
#[data(release = 5)]
pub struct ListPayloadSources {
    /// The lowest id.
    pub from: Id,
}

/// The answer to [`ListPayloadSources`].
#[data]
pub struct PayloadSourcesPage {
    /// At most [`BATCH_MAX`].
    pub items: Vec<PayloadSources>,
    /// Where the next page begins, if there is one.
    pub next: Option<Id>,
}

/// The texts of a delivery.
#[data]
pub struct PayloadSources {
    /// Its id.
    pub delivery: Id,
    /// The name of the event, at most as long as its service has declared it.
    pub event: String,
    /// At most two.
    pub sources: Vec<TextSource>,
}

/// Removes deliveries. Unknown ones are skipped.
#[data(release = 5)]
pub struct RemovePayloads {
    /// At most [`BATCH_MAX`].
    pub deliveries: Vec<Id>,
}

impl Handle<ErasePayloads> for WebhookLog {
    fn handle(&mut self, erase: ErasePayloads, cx: &mut Cx<'_>) -> Result<ErasedPayloads, Never> {
        let (rows, next) = deliveries_from(erase.from, cx);
        for (delivery, body) in rows {
            if erase.erasure.covers(&delivery.event, &body) {
                self.remove(delivery.id, delivery.state, cx);
            }
        }
        Ok(ErasedPayloads { next })
    }
}

impl Answer<ListPayloadSources> for WebhookLog {
    fn answer(&self, list: ListPayloadSources, cx: &Cx<'_>) -> Result<PayloadSourcesPage, Never> {
        let (rows, next) = deliveries_from(list.from, cx);
        let items = rows.into_iter().map(|(it, body)| PayloadSources {
            delivery: it.id,
            event: it.event,
            sources: sources_of(&body),
        });
        Ok(PayloadSourcesPage { items: items.collect(), next })
    }
}

impl Handle<RemovePayloads> for WebhookLog {
    fn handle(&mut self, remove: RemovePayloads, cx: &mut Cx<'_>) -> Result<(), WebhookError> {
        need(remove.deliveries.len() <= BATCH_MAX, "deliveries", "fewer items")?;

        cx.prefetch::<Deliveries>(remove.deliveries.iter().copied());
        for id in remove.deliveries {
            if let Some(delivery) = cx.get::<Deliveries>(&id) {
                self.remove(id, delivery.state, cx);
            }
        }
        Ok(())
    }
}

/// Some deliveries with their payloads, and the id of the next one.
fn deliveries_from(from: Id, cx: &Cx<'_>) -> (Vec<(WebhookDelivery, String)>, Option<Id>) {
    let rows = cx.scan::<Deliveries>(&from, BATCH_MAX + 1);
    let next = rows.get(BATCH_MAX).map(|it| it.0);
    // Both tables have the same keys.
    let both = rows.into_iter().zip(cx.scan::<Payloads>(&from, BATCH_MAX));
    (both.map(|((_, delivery), (_, body))| (delivery, body.0)).collect(), next)
}
