//! The operator's view of an entity whose handlers cannot run.

use std::sync::Arc;

use cluster::inspect::{EntityContents, ReadEntity};
use cluster::limits::PANICS_MAX;
use cluster::request::{Failure, Verb};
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

#[actor("lamp", key = u64)]
impl Lamp {
    #[command(1)]
    fn light(&mut self, _: Light) {
        assert_ne!(self.watts, 0, "there is no bulb");
    }
}

#[test]
fn a_quarantined_entity_is_shown_before_its_release_is_finalized() {
    let (mut world, mut registry) = (World::new(1), Registry::default());
    registry.add::<Lamp>();
    (world.registry, world.release) = (Arc::new(registry), Release::NEWEST.with_application(1));
    world.crash(0);
    world.settle();
    for _ in 0..PANICS_MAX {
        assert_eq!(world.call(&1, &Light {}), Err(Failure::Panicked));
    }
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
