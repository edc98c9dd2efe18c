//! Consumer of the event logs that this node leads. Every event of every service becomes a row, without its texts.

use std::sync::Arc;

use base::accounts::api::{AccountClosed, UserId};
use base::erasure::USER_FIELDS;
use cluster::events::EventView;
use cluster::slots::ShardId;
use entity::event::Event as _;
use entity::{Id, Problem, Time};
use futures::future::join_all;
use runtime::led::{self, EventLogConsumer};
use serde_json::Value;
use warehouse::warehouse::api::{NoteErased, WarehouseId, WarehouseView};

use crate::event::{EventRow, OWN_IDS};
use crate::part::{TaskSchedule, WarehouseNode};

/// The warehouse's name among the consumers of a shard.
const CONSUMER: &str = "warehouse";

/// Most pages of a log in one step. Their deleted accounts fit into one command.
const PAGES_MAX: usize = 10;

/// The fields whose texts are kept. Of all others only ids are, so a new event leaks no text.
const TEXT_FIELDS: [&str; 5] = ["code", "kind", "missed", "standing", "state"];

pub(crate) async fn consume(
    warehouse: Arc<WarehouseNode>,
    view: WarehouseView,
) -> Result<TaskSchedule, Problem> {
    let (warehouse, client, since) =
        (&*warehouse, warehouse.client(), view.settings.map(|_| Time(0)));
    let steps = led::shards(client).into_iter().map(|shard| {
        EventLogConsumer { client, shard, name: CONSUMER }
            .step(since, PAGES_MAX, move |it| store(warehouse, shard, it))
    });
    let has_more = join_all(steps).await.into_iter().collect::<Result<Vec<_>, _>>()?;
    Ok(if has_more.contains(&true) { TaskSchedule::Now } else { TaskSchedule::Later })
}

async fn store(
    warehouse: &WarehouseNode,
    shard: ShardId,
    events: Vec<EventView>,
) -> Result<(), Problem> {
    let now = warehouse.client().now();
    let events: Vec<_> = events.into_iter().map(|it| event(shard, it, now)).collect();
    let closed = events.iter().filter(|it| it.name == AccountClosed::NAME);
    let users: Vec<UserId> = closed.filter_map(|it| it.user_id.as_ref()?.parse().ok()).collect();
    // Deletions from before release 5 was finalized have sent no message.
    if !users.is_empty() {
        warehouse.cx.call(&WarehouseId::ONLY, &NoteErased { users }).await?;
    }
    warehouse.intake.store(events.into_iter().map(Into::into).collect()).await
}

fn event(shard: ShardId, view: EventView, received_at: Time) -> EventRow {
    // The body of an event that this node does not know is no JSON; it is counted all the same.
    let mut body = serde_json::from_str(&view.body).unwrap_or(Value::Null);
    let is_kept = strip(&mut body);
    let user = USER_FIELDS.iter().find_map(|it| body[it].as_str());
    EventRow {
        id: format!("{OWN_IDS}{}:{}", shard.0, view.offset.0),
        at: view.at,
        received_at,
        source: "service",
        name: view.name,
        user_id: user.map(str::to_owned),
        properties: if is_kept { body.to_string() } else { "{}".to_owned() },
        ..EventRow::default()
    }
}

/// Removes the texts within a value. False if the value itself has to go.
fn strip(value: &mut Value) -> bool {
    match value {
        Value::Null => return false,
        Value::String(text) => return text.parse::<Id>().is_ok(),
        Value::Bool(_) | Value::Number(_) => {}
        Value::Array(items) => items.retain_mut(strip),
        Value::Object(fields) => {
            // Users choose the keys of custom fields, so these are texts too.
            fields.remove("custom");
            fields.retain(|name, it| it.is_string() && TEXT_FIELDS.contains(&&**name) || strip(it));
        }
    }
    true
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::strip;

    #[test]
    fn texts_and_custom_fields_are_left_out() {
        let mut event = json!({ "body": "a", "kind": "group", "custom": { "code": "b", "c": 1 } });
        assert!(strip(&mut event));
        assert_eq!(event, json!({ "kind": "group" }));
    }
}
