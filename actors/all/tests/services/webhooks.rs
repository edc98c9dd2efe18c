//! The log of a webhook keeps payloads for as long as event logs keep events.

use std::time::Duration;

use base::accounts::api::UserId;
use base::erasure::{EventErasure, TextSource, deleted_by};
use edge::webhooks::api::{
    AddPayloads, ErasePayloads, ListPayloadSources, ReadPayload, RemovePayloads, WebhookPayload,
};
use entity::{Id, Setting};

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

#[test]
fn an_erasure_takes_the_acts_of_its_account_from_every_page() {
    let (mut world, log, ann, ben) = (World::new(1), Id(1), UserId(Id(7)), UserId(Id(8)));
    let cases = [
        ("posts.commented", format!(r#"{{"author":"{ben}","actor":"{ann}"}}"#), false),
        ("posts.commented", format!(r#"{{"author":"{ann}","actor":"{ben}"}}"#), true),
        ("posts.deleted", format!(r#"{{"author":"{ann}"}}"#), true),
    ];
    let ids: Vec<_> = (0..105).map(|it| Id::random(world.now, it)).collect();
    for (id, (event, data, _)) in ids.iter().zip(cases.iter().cycle()) {
        let payloads = vec![WebhookPayload::new(*id, event, data)];
        world.call(&log, &AddPayloads { payloads }).unwrap();
    }
    let mut next = Some(Id::MIN);
    while let Some(from) = next {
        let erasure = EventErasure { users: vec![ann], events: vec!["posts.commented".to_owned()] };
        next = world.call(&log, &ErasePayloads { erasure, from }).unwrap().next;
    }
    for (delivery, (_, data, is_kept)) in ids.into_iter().zip(cases.iter().cycle()) {
        assert_eq!(world.ask(&log, &ReadPayload { delivery }).is_ok(), *is_kept, "{data}");
    }
}

#[test]
fn a_delivery_names_the_texts_that_it_has() {
    let (mut world, log, a, b) = (World::new(1), Id(1), Id(7), Id(8));
    let (message, chat) = (TextSource::Message(a, 3), TextSource::Conversation(a));
    let cases = [
        (format!(r#"{{"post":"{a}","body":"a"}}"#), vec![TextSource::Post(a)]),
        (format!(r#"{{"post":"{a}","body":"{b}"}}"#), vec![TextSource::Post(a)]),
        (
            format!(r#"{{"post":"{a}","body":"","custom":{{"post":"{b}"}}}}"#),
            vec![TextSource::Post(a)],
        ),
        (format!(r#"{{"post":"{a}","comment":"{b}","excerpt":"a"}}"#), vec![TextSource::Post(b)]),
        (format!(r#"{{"post":"{a}","body":"","warning":null}}"#), vec![]),
        (format!(r#"{{"conversation":"{a}","seq":3,"body":"a"}}"#), vec![message, chat]),
        (format!(r#"{{"conversation":"{a}","name":"a"}}"#), vec![chat]),
        (format!(r#"{{"conversation":"{a}","seq":3}}"#), vec![]),
    ];
    assert_eq!(deleted_by("chat.deleted", &cases[7].0), Some(message));
    assert_eq!(deleted_by("chat.written", &cases[7].0), None);
    for (data, expected) in cases {
        let delivery = Id::random(world.now, 0);
        let payloads = vec![WebhookPayload::new(delivery, "chat.written", &data)];
        world.call(&log, &AddPayloads { payloads }).unwrap();
        let page = world.ask(&log, &ListPayloadSources { from: Id::MIN }).unwrap();
        assert_eq!(page.items[0].sources, expected, "{data}");
        world.call(&log, &RemovePayloads { deliveries: vec![delivery, delivery] }).unwrap();
        assert!(world.ask(&log, &ReadPayload { delivery }).is_err());
    }
}
