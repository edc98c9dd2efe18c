//! Simulation workload: deliveries are added, reported and replayed, also twice and late. Only the report of the job that is
//! due changes a delivery, and the index lists each one under its state.

use std::collections::BTreeMap;
use std::convert::identity;
use std::time::Duration;

use base::page::PageLimit;
use entity::setting::SettingValues;
use entity::{Id, Time};
use workload::model::{Model, ModelStep, Transition, workload_of};
use workload::{Rng, Workload};

use crate::webhooks::log::{AddPayloads, EXPIRY_PERIOD, RecordAttempts, ReplayPayload};
use crate::webhooks::types::WebhookDeliveryState::{Delivered, Failed, Pending};
use crate::webhooks::types::{
    AttemptReport, ListPayloads, WebhookAttempt, WebhookDeliveryList, WebhookDeliveryState,
    WebhookJob, WebhookPayload,
};

const LOG: Id = Id(1);

pub fn workload(_chance: &mut Rng, _settings: &SettingValues) -> Box<dyn Workload> {
    workload_of::<WebhookLogModel>()
}

/// The state and the version of each delivery.
#[derive(Clone, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
struct WebhookLogModel(BTreeMap<Id, (u8, u32)>);

impl Model for WebhookLogModel {
    const RETENTION: Duration = EXPIRY_PERIOD;

    fn command(&self, chance: &mut Rng) -> ModelStep<Self> {
        // The ids are so old that the first expiry removes these deliveries.
        let delivery = Id::random(Time(0), chance.below(3));
        let version = self.0.get(&delivery).map_or(1, |it| it.1) - *chance.pick(&[0, 0, 1]);
        let job = WebhookJob { webhook: LOG, delivery, version };
        match chance.below(4) {
            0 => add(delivery),
            1 => {
                ModelStep::command(&LOG, &ReplayPayload { delivery }, identity, move |Self(all)| {
                    let it = all.get_mut(&delivery)?;
                    *it = (Pending as u8, it.1 + 1);
                    Some(())
                })
            }
            _ => report(job, *chance.pick(&[Pending, Delivered, Failed])),
        }
    }

    fn queries() -> Vec<ModelStep<Self>> {
        [Pending, Delivered, Failed].map(list).into()
    }

    fn wake_ups() -> Vec<(Duration, Transition<Self>)> {
        vec![(EXPIRY_PERIOD, Transition::wake_up(|Self(all)| all.clear()))]
    }
}

fn add(delivery: Id) -> ModelStep<WebhookLogModel> {
    let payloads = vec![WebhookPayload::new(delivery, "webhooks.test", "{}")];
    ModelStep::command(&LOG, &AddPayloads { payloads }, identity, move |WebhookLogModel(all)| {
        all.entry(delivery).or_insert((Pending as u8, 1));
        Some(())
    })
}

fn report(job: WebhookJob, next: WebhookDeliveryState) -> ModelStep<WebhookLogModel> {
    let status = Some(if next == Delivered { 204 } else { 500 });
    let attempt =
        WebhookAttempt { created_at: Time(0), duration_ms: 1, status, detail: String::new() };
    let reports =
        vec![AttemptReport { job, attempt, retry_seconds: (next != Failed).then_some(1) }];
    ModelStep::command(&LOG, &RecordAttempts { reports }, identity, move |WebhookLogModel(all)| {
        if all.get(&job.delivery) == Some(&(Pending as u8, job.version)) {
            all.insert(job.delivery, (next as u8, job.version + u32::from(next == Pending)));
        }
        Some(())
    })
}

fn list(state: WebhookDeliveryState) -> ModelStep<WebhookLogModel> {
    let list = ListPayloads { state: Some(state), cursor: None, limit: PageLimit::MAX };
    let observe = move |it: WebhookDeliveryList| {
        let count = [it.counts.pending, it.counts.delivered, it.counts.failed][state as usize];
        (count, it.items.iter().map(|it| (it.id, it.version)).collect::<Vec<_>>())
    };
    ModelStep::query(&LOG, &list, observe, move |WebhookLogModel(all)| {
        let found = all.iter().rev().filter(|(_, it)| it.0 == state as u8);
        let found: Vec<_> = found.map(|(id, it)| (*id, it.1)).collect();
        Some((found.len() as u64, found))
    })
}
