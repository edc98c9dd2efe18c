//! Erasure in the log of a webhook: the deliveries of deleted accounts, posts and messages.

use base::erasure::{Erasure, TextSource, sources_of};
use entity::{Answer, Handle, Id, Never, data};

use crate::syntax::need;
use crate::webhooks::api::{BATCH_MAX, WebhookDelivery, WebhookError};
use crate::webhooks::log::{Cx, Deliveries, Payloads, WebhookLog};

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
