//! The operator's view of an entity whose handlers cannot run.

use std::sync::Arc;

use cluster::inspect::{EntityContents, ReadEntity};
use cluster::operator::{ListDeadLetters, ListQuarantined, QuarantineEntity};
use cluster::request::{Failure, Verb};
use cluster::slots::ShardId;
use entity::prelude::*;
use entity::registry::Registry;
use entity::{Data, Release};

use crate::rig::world::{World, decode, request};

#[data]
struct LampV1 {}

/// Release 1 cannot hold its default.
#[data(version = 2, release = 2, previous = LampV1)]
#[derive(Default)]
struct Lamp {
    watts: u32,
}

impl Upgrade<LampV1> for Lamp {
    fn up(_: LampV1) -> Self {
        Self { watts: 60 }
    }

    fn down(&self) -> LampV1 {
        LampV1 {}
    }
}

#[data]
struct Light {}

#[data(secret)]
struct Code(u32);

#[data]
struct Pair {
    code: Code,
}

#[actor("lamp", key = u64)]
impl Lamp {
    #[command(1)]
    fn light(&mut self, _: Light) {
        assert_ne!(self.watts, 0, "there is no bulb");
    }

    #[command(2)]
    fn pair(&mut self, pair: Pair, cx: &mut Context<'_, Self>) {
        cx.send(&1, &pair);
    }
}

/// A world in which lamp 1 is quarantined.
fn broken() -> World {
    let (mut world, mut registry) = (World::new(1), Registry::default());
    registry.add::<Lamp>();
    (world.registry, world.release) = (Arc::new(registry), Release::NEWEST.with_application(1));
    world.crash(0);
    world.settle();
    let quarantine = QuarantineEntity { kind: "lamp".into(), key: "1".into() };
    world.call(&ShardId(0), &quarantine).unwrap().unwrap();
    world
}

#[test]
fn a_quarantined_entity_of_a_retired_kind_is_not_listed() {
    let mut world = broken();
    for count in [1, 0] {
        let Ok(page) = world.ask(&ShardId(0), &ListQuarantined {}).unwrap();
        assert_eq!(page.entities.len(), count);
        assert_eq!(world.shards[0].executor.status().quarantined, count);
        world.registry = Arc::default();
        world.crash(0);
        world.settle();
    }
}

#[test]
fn the_dead_letters_of_a_shard_show_no_secret() {
    let mut world = broken();
    // It has no mailboxes, so the message cannot wait.
    world.release = Release(3).with_application(1);
    world.crash(0);
    world.settle();
    assert_eq!(world.call(&2, &Pair { code: Code(1234) }), Ok(Ok(())));
    world.pass(std::time::Duration::from_secs(1));
    let Ok(page) = world.ask(&ShardId(0), &ListDeadLetters { after: None }).unwrap();
    assert_eq!(page.letters[0].body, r#"{"code":"(hidden)"}"#);
}

#[test]
fn a_quarantined_entity_is_shown_before_its_release_is_finalized() {
    let mut world = broken();
    let mut view = |caller| -> Result<Result<EntityContents, Never>, Failure> {
        let mut read =
            request::<Lamp, _>(&1, ReadEntity::TAG, &ReadEntity { table: None }, Verb::Query);
        read.caller = caller;
        let ticket = world.send(read);
        world.settle();
        decode(world.answers.remove(&ticket).unwrap())
    };
    assert_eq!(view(Caller::Anyone), Err(Failure::Malformed));
    let Ok(contents) = view(Caller::Operator).unwrap();
    assert_eq!(Lamp::decode(&contents.head), Ok(Lamp::default()));
    assert!(contents.quarantined_at.is_some());
}
