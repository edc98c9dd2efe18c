//! Commands, messages and timers that need a release which their shard does not write yet.

use std::sync::Arc;
use std::time::Duration;

use cluster::limits::FINALIZE_GRACE;
use cluster::request::ShardFailure;
use entity::Release;
use entity::application::Application;
use entity::prelude::*;
use entity::registry::Registry;

use crate::rig::world::World;

#[data]
struct BellV1 {}

#[data(version = 2, release = 2, previous = BellV1)]
#[derive(Default)]
struct Bell {
    rings: u32,
}

impl Upgrade<BellV1> for Bell {
    fn up(_: BellV1) -> Self {
        Self::default()
    }

    fn down(&self) -> BellV1 {
        BellV1 {}
    }
}

#[data]
struct Press {}

#[data]
struct Ring {}

#[data]
struct Wind {}

#[entity::data(json, release = 5)]
struct Knock {}

#[data]
struct IsFinalized {}

#[actor("bell", key = u64)]
impl Bell {
    #[command(1)]
    fn press(&mut self, _: Press, cx: &mut Context<'_, Self>) {
        cx.send(&2, &Ring {});
    }

    #[command(2)]
    fn ring(&mut self, _: Ring) -> u32 {
        self.rings += 1;
        self.rings
    }

    #[command(3)]
    fn wind(&mut self, _: Wind, cx: &mut Context<'_, Self>) {
        cx.wake_at(cx.now() + Duration::from_secs(1), &Ring {});
    }

    #[command(4)]
    fn knock(&mut self, _: Knock) {}

    #[query(1)]
    fn is_finalized(&self, _: IsFinalized, cx: &Context<'_, Self>) -> bool {
        cx.release().is_finalized()
    }
}

/// A program of release 2, in a cluster of release 1.
fn upgrading() -> World {
    let (mut world, mut registry) = (World::new(1), Registry::default());
    registry.add::<Bell>();
    registry.declare(Application { name: "house", release: 2, retired: Vec::new() }).unwrap();
    world.registry = Arc::new(registry);
    activate(&mut world, 1);
    world
}

fn activate(world: &mut World, release: u16) {
    world.release = Release::NEWEST.with_application(release);
    world.fail_over(0);
}

#[test]
fn a_new_command_tells_its_shard_that_the_cluster_is_finalized() {
    let mut world = upgrading();
    world.release = Release::OLDEST.with_application(1);
    world.fail_over(0);
    assert_eq!(world.ask(&1, &IsFinalized {}), Ok(Ok(false)));
    assert_eq!(world.call(&1, &Knock {}), Ok(Ok(())));
    assert_eq!(world.ask(&1, &IsFinalized {}), Ok(Ok(true)));
    assert_eq!(
        world.call(&2, &Ring {}),
        Err(ShardFailure::Malformed),
        "the application's release stays"
    );
}

#[test]
fn a_message_waits_a_while_for_its_release() {
    for (wait, dead_letters, rings) in [(Duration::from_secs(1), 0, 2), (2 * FINALIZE_GRACE, 1, 1)]
    {
        let mut world = upgrading();
        assert_eq!(world.call(&2, &Ring {}), Err(ShardFailure::Malformed));
        assert_eq!(world.call(&1, &Press {}), Ok(Ok(())));
        world.pass(wait);

        activate(&mut world, 2);
        world.pass(FINALIZE_GRACE);
        assert_eq!(world.shards[0].executor.status().dead_letters, dead_letters);
        assert_eq!(world.call(&2, &Ring {}), Ok(Ok(rings)));
    }
}

#[test]
fn an_old_message_waits_at_a_new_leader() {
    let mut world = upgrading();
    assert_eq!(world.call(&1, &Press {}), Ok(Ok(())));
    world.now = world.now + 2 * FINALIZE_GRACE;
    for release in [1, 2] {
        activate(&mut world, release);
        world.pass(Duration::from_secs(1));
    }
    assert_eq!(world.call(&2, &Ring {}), Ok(Ok(2)));
}

#[test]
fn a_timer_waits_until_its_release_is_finalized() {
    let mut world = upgrading();
    assert_eq!(world.call(&2, &Wind {}), Ok(Ok(())));
    for release in [1, 1, 2, 2] {
        activate(&mut world, release);
        world.pass(2 * FINALIZE_GRACE);
        world.pass(2 * FINALIZE_GRACE);
    }
    assert_eq!(world.shards[0].executor.status().dead_letters, 0);
    assert_eq!(world.call(&2, &Ring {}), Ok(Ok(2)));
}
