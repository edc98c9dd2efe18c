//! Log entity: the deliveries of one webhook. Each pending delivery has a job, enqueued in the record that made it pending.
//!
//! A retry is a new job. A job that the queue retries would keep its place in its group, so a few events that a receiver
//! always refuses would hold up all its others.

use std::time::Duration;

use base::erasure::{EventErasure, TextSource, sources_of};
use base::jobs::api::{Enqueue, JobId, NewJob, Start};
use entity::builtin::prelude::*;
use entity::transaction::ScanOrder;

use crate::json::AnyJson;
use crate::syntax::need;
use crate::webhooks::types::WebhookDeliveryState::{Delivered, Failed, Pending};
use crate::webhooks::types::{
    ATTEMPTS_MAX, AttemptReport, BATCH_MAX, ExpirePayloads, ListPayloads, ReadPayload,
    ReplayPayloads, WebhookCounts, WebhookDelivery, WebhookDeliveryList, WebhookDeliveryState,
    WebhookError, WebhookJob, WebhookPayload, attempts_queue,
};

type Cx<'a> = Context<'a, WebhookLog>;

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
pub struct WebhookLog {
    counts: WebhookCounts,
    /// No successful delivery has a lower id, so the removed rows before it are not scanned again.
    delivered_from: Id,
    /// Whether a wake-up for the expiry is set.
    is_expiring: bool,
}

tables! {
    /// The deliveries without their payloads, oldest first.
    1: pub Deliveries "deliveries": Id => WebhookDelivery;
    /// The payloads, which are written once.
    2: pub Payloads "payloads": Id => AnyJson;
    /// Index of the deliveries by state.
    3: pub States "states": (u8, Id) => ();
}

#[actor("webhooks.log", key = Id, tables(Deliveries, Payloads, States))]
impl WebhookLog {
    /// Logs deliveries and enqueues their first attempts. Those that the log has already are skipped.
    #[command(1)]
    fn add_payloads(
        &mut self,
        cx: &mut Context,
        /// At most [`BATCH_MAX`].
        payloads: Vec<WebhookPayload>,
    ) -> Result<(), WebhookError> {
        need(payloads.len() <= BATCH_MAX, "payloads", "fewer items")?;

        cx.prefetch::<Deliveries>(payloads.iter().map(|it| it.id));
        let mut jobs = Vec::new();
        for WebhookPayload { id, event, body } in payloads {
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

    /// Logs attempts, and enqueues their retries. The report of a void job changes nothing.
    #[command(2, frees_space)]
    fn record_attempts(
        &mut self,
        cx: &mut Context,
        /// At most [`BATCH_MAX`].
        reports: Vec<AttemptReport>,
    ) -> Result<(), WebhookError> {
        need(reports.len() <= BATCH_MAX, "reports", "fewer items")?;

        self.trim(cx);
        cx.prefetch::<Deliveries>(reports.iter().map(|it| it.job.delivery));
        let jobs = reports.into_iter().filter_map(|it| self.record(it, cx)).collect();
        enqueue(jobs, cx);
        Ok(())
    }

    /// Sends a delivery again now, with all its retries.
    #[command(3)]
    fn replay_payload(&mut self, cx: &mut Context, delivery: Id) -> Result<(), WebhookError> {
        let delivery = cx.get::<Deliveries>(&delivery).ok_or(WebhookError::DeliveryUnknown)?;
        self.replay(vec![delivery], cx);
        Ok(())
    }

    #[command(4)]
    fn replay_payloads(&mut self, it: ReplayPayloads, cx: &mut Context) {
        // The range of the scan must not depend on the time: a handler may run again for rows that are not in memory.
        let mut found = in_state(it.state, (it.from, Id::MAX), ScanOrder::Up, BATCH_MAX + 1, cx);
        let until = it.until.unwrap_or(Time::MAX).min(cx.now());
        found.retain(|(id, _)| id.time() < until);
        if found.len() > BATCH_MAX
            && let Some((from, _)) = found.pop()
        {
            cx.wake_at(cx.now(), &ReplayPayloads { from, until: Some(until), ..it });
        }
        self.replay(found.into_iter().map(|it| it.1).collect(), cx);
    }

    #[command(5, frees_space)]
    fn expire_payloads(&mut self, it: ExpirePayloads, cx: &mut Context) {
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
    }

    #[query(1)]
    fn list_payloads(&self, it: ListPayloads, cx: &Context) -> WebhookDeliveryList {
        let (before, limit) = (it.cursor.unwrap_or(Id::MAX), it.limit.items());
        let rows = match it.state {
            Some(state) => in_state(state, (Id::MIN, before), ScanOrder::Down, limit + 1, cx),
            None => cx.scan_back::<Deliveries>(&before, limit + 1),
        };
        let Page { items, next } = Page::of_rows(rows, limit).map(|it| it.1);
        WebhookDeliveryList { items, next, counts: self.counts }
    }

    #[query(2)]
    fn read_payload(&self, it: ReadPayload, cx: &Context) -> Result<WebhookDelivery, WebhookError> {
        let delivery = cx.get::<Deliveries>(&it.delivery).ok_or(WebhookError::DeliveryUnknown)?;
        Ok(WebhookDelivery { payload: cx.get::<Payloads>(&it.delivery), ..delivery })
    }

    /// Removes the deliveries of deleted accounts from one page of the log.
    #[command(6, frees_space)]
    fn erase_payloads(
        &mut self,
        cx: &mut Context,
        /// The accounts and their events.
        erasure: EventErasure,
        /// The lowest id.
        from: Id,
    ) -> ErasedPayloads {
        let (rows, next) = deliveries_from(from, cx);
        for (delivery, body) in rows {
            if erasure.covers(&delivery.event, &body) {
                self.remove(delivery.id, delivery.state, cx);
            }
        }
        ErasedPayloads { next }
    }

    /// Returns which texts the deliveries on one page of the log have.
    #[query(3)]
    #[data(release = 5)]
    fn list_payload_sources(
        &self,
        cx: &Context,
        /// The lowest id.
        from: Id,
    ) -> PayloadSourcesPage {
        let (rows, next) = deliveries_from(from, cx);
        let items = rows.into_iter().map(|(it, body)| PayloadSources {
            delivery: it.id,
            event: it.event,
            sources: sources_of(&body),
        });
        PayloadSourcesPage { items: items.collect(), next }
    }

    /// Removes deliveries. Unknown ones are skipped.
    #[command(7, frees_space)]
    #[data(release = 5)]
    fn remove_payloads(
        &mut self,
        cx: &mut Context,
        /// At most [`BATCH_MAX`].
        deliveries: Vec<Id>,
    ) -> Result<(), WebhookError> {
        need(deliveries.len() <= BATCH_MAX, "deliveries", "fewer items")?;

        cx.prefetch::<Deliveries>(deliveries.iter().copied());
        for id in deliveries {
            if let Some(delivery) = cx.get::<Deliveries>(&id) {
                self.remove(id, delivery.state, cx);
            }
        }
        Ok(())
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

    fn remove(&mut self, id: Id, state: WebhookDeliveryState, cx: &mut Cx<'_>) {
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
    order: ScanOrder,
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

#[data]
pub struct ErasedPayloads {
    /// Where the next page begins, if there is one.
    pub next: Option<Id>,
}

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
    pub delivery: Id,
    /// The name of the event, at most as long as its service has declared it.
    pub event: String,
    /// At most two.
    pub sources: Vec<TextSource>,
}

/// Some deliveries with their payloads, and the id of the next one.
fn deliveries_from(from: Id, cx: &Cx<'_>) -> (Vec<(WebhookDelivery, String)>, Option<Id>) {
    let rows = cx.scan::<Deliveries>(&from, BATCH_MAX + 1);
    let next = rows.get(BATCH_MAX).map(|it| it.0);
    // Both tables have the same keys.
    let both = rows.into_iter().zip(cx.scan::<Payloads>(&from, BATCH_MAX));
    (both.map(|((_, delivery), (_, body))| (delivery, body.0)).collect(), next)
}
