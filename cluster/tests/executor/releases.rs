//! Messages that need a release of the application which is not finalized.

use std::sync::Arc;
use std::time::Duration;

use cluster::limits::FINALIZE_GRACE;
use cluster::request::Failure;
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
}

fn activate(world: &mut World, release: u16) {
    world.release = Release::NEWEST.with_application(release);
    world.crash(0);
    world.settle();
}

#[test]
fn a_message_waits_a_while_for_its_release() {
    for (wait, dead_letters, rings) in [(Duration::from_secs(1), 0, 2), (2 * FINALIZE_GRACE, 1, 1)]
    {
        let (mut world, mut registry) = (World::new(1), Registry::default());
        registry.add::<Bell>();
        registry.declare(Application { name: "house", release: 2, retired: Vec::new() }).unwrap();
        world.registry = Arc::new(registry);
        activate(&mut world, 1);
        assert_eq!(world.call(&2, &Ring {}), Err(Failure::Malformed));
        assert_eq!(world.call(&1, &Press {}), Ok(Ok(())));
        world.pass(wait);

        activate(&mut world, 2);
        world.pass(FINALIZE_GRACE);
        assert_eq!(world.shards[0].executor.status().dead_letters, dead_letters);
        assert_eq!(world.call(&2, &Ring {}), Ok(Ok(rings)));
    }
}
