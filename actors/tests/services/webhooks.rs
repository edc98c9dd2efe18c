//! The log of a webhook keeps payloads for as long as event logs keep events.

use std::time::Duration;

use entity::{Id, Setting};
use upstreams::webhooks::api::{AddPayloads, ReadPayload, WebhookPayload};

use crate::world::World;

enum EventsKeptHours {}

impl Setting for EventsKeptHours {
    const NAME: &'static str = "events.kept_hours";
    const DEFAULT: u64 = 168;
    const MIN: u64 = 1;
    const MAX: u64 = 168;
}

#[test]
fn payloads_expire_with_their_events() {
    for hours in [None, Some(3)] {
        let mut world = World::new(1);
        if let Some(hours) = hours {
            world.set::<EventsKeptHours>(hours);
        }
        let (log, delivery) = (Id(1), Id::random(world.now, 0));
        let payloads = vec![WebhookPayload::new(delivery, "chat.written", "{}")];
        world.call(&log, &AddPayloads { payloads }).unwrap();
        world.pass(Duration::from_hours(hours.unwrap_or(EventsKeptHours::DEFAULT) - 1));
        assert!(world.ask(&log, &ReadPayload { delivery }).unwrap().payload.is_some());
        world.pass(Duration::from_hours(2));
        assert!(world.ask(&log, &ReadPayload { delivery }).is_err());
    }
}
