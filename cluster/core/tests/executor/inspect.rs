//! The operator's view of an entity whose handlers cannot run.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use cluster::executor::{ExecutorLimits, FaultCause, HandlerFault};
use cluster::inspect::{EntityContents, ReadEntity};
use cluster::operator::{ListDeadLetters, ListQuarantined, QuarantineEntity, ReportFault};
use cluster::request::{EntityRequest, RequestKind, ShardFailure};
use cluster::slots::ShardId;
use entity::prelude::*;
use entity::registry::Registry;
use entity::{Data, EntityAddress, Key, Kind, Release};

use crate::rig::world::{World, decode, request};

#[data]
struct LampV1 {}

/// Release 1 cannot hold its default.
#[data(version = 2, release = 2, previous = LampV1)]
struct Lamp {
    watts: u32,
}

thread_local! {
    /// How often the `Default` of a lamp or its upgrade has run.
    static CONVERSIONS: Cell<u32> = const { Cell::new(0) };
}

impl Default for Lamp {
    fn default() -> Self {
        CONVERSIONS.set(CONVERSIONS.get() + 1);
        Self { watts: 0 }
    }
}

tables! {
    /// Former states of a lamp.
    1: History "history": u32 => Lamp;
}

impl Upgrade<LampV1> for Lamp {
    fn up(_: LampV1) -> Self {
        CONVERSIONS.set(CONVERSIONS.get() + 1);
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

/// Changes the head, and adds a row and a timer.
#[data]
struct Dim(u32);

#[actor("lamp", key = u64, tables(History))]
impl Lamp {
    #[command(1)]
    fn light(&mut self, _: Light) {
        assert_ne!(self.watts, 0, "there is no bulb");
    }

    #[command(2)]
    fn pair(&mut self, pair: Pair, cx: &mut Context<'_, Self>) {
        cx.send(&1, &pair);
    }

    #[command(3)]
    fn dim(&mut self, dim: Dim, cx: &mut Context<'_, Self>) {
        self.watts = dim.0;
        cx.put::<History>(&dim.0, self);
        cx.wake_at(cx.now() + Duration::from_hours(1), &dim);
    }
}

/// A world in which lamp 1 is quarantined.
fn broken() -> World {
    // A single message exceeds the limit for parked messages.
    let knobs = ExecutorLimits { outbox_bytes_soft: 100, ..ExecutorLimits::default() };
    let (mut world, mut registry) = (World::with(1, knobs), Registry::default());
    registry.add::<Lamp>();
    (world.registry, world.release) = (Arc::new(registry), Release::NEWEST.with_application(1));
    world.fail_over(0);
    let quarantine = QuarantineEntity { kind: "lamp".into(), key: "1".into() };
    world.call(&ShardId(0), &quarantine).unwrap().unwrap();
    world
}

fn view(world: &mut World, lamp: u64, caller: Caller) -> Result<EntityContents, ShardFailure> {
    let read =
        request::<Lamp, _>(&lamp, ReadEntity::TAG, &ReadEntity { table: None }, RequestKind::Query);
    decode::<_, Never>(world.exchange(EntityRequest { caller, ..read })).map(|Ok(it)| it)
}

#[test]
fn the_view_of_a_crashed_entity_runs_neither_default_nor_upgrade() {
    let mut world = broken();
    // Lamp 2 has no head, that of lamp 3 is old, and lamp 4 has an old row and a new one.
    for (release, watts, lamps) in [(1, 60, &[3, 4][..]), (2, 70, &[4])] {
        world.release = Release::NEWEST.with_application(release);
        world.fail_over(0);
        for lamp in lamps {
            world.call(lamp, &Dim(watts)).unwrap().unwrap();
        }
    }
    for lamp in [2_u64, 3, 4] {
        let entity = EntityAddress { kind: Lamp::TAG, key: lamp.to_bytes() };
        let (at, cause) = (world.now, FaultCause::StackOverflow);
        let fault = HandlerFault { entity, tag: 1, is_query: false, at, cause };
        world.call(&ShardId(0), &ReportFault { fault }).unwrap().unwrap();
    }
    world.fail_over(0);

    CONVERSIONS.set(0);
    let watts = |bytes: &[u8]| Lamp::decode(bytes).ok().map(|it| it.watts);
    for (lamp, head, rows) in
        [(2, None, &[][..]), (3, None, &[None]), (4, Some(70), &[None, Some(70)])]
    {
        let contents = view(&mut world, lamp, Caller::Operator).unwrap();
        let found: Vec<_> = contents.tables[0].rows.iter().map(|it| watts(&it.1)).collect();
        assert_eq!((watts(&contents.head), &*found), (head, rows), "lamp {lamp}");
        assert_eq!(
            contents.timers.iter().filter(|it| Dim::decode(&it.2).is_ok()).count(),
            rows.len()
        );
    }
    assert_eq!(CONVERSIONS.get(), 0);
}

#[test]
fn a_quarantined_entity_of_a_retired_kind_is_not_listed() {
    let mut world = broken();
    for count in [1, 0] {
        let Ok(page) = world.ask(&ShardId(0), &ListQuarantined {}).unwrap();
        assert_eq!(page.entities.len(), count);
        assert_eq!(world.shards[0].executor.status().quarantined, count);
        world.registry = Arc::default();
        world.fail_over(0);
    }
}

#[test]
fn the_dead_letters_of_a_shard_show_no_secret() {
    let mut world = broken();
    for _ in 0..2 {
        assert_eq!(world.call(&2, &Pair { code: Code(1234) }), Ok(Ok(())));
        world.pass(Duration::from_secs(1));
    }
    let Ok(page) = world.ask(&ShardId(0), &ListDeadLetters { after: None }).unwrap();
    assert_eq!(page.letters[0].body, r#"{"code":"(hidden)"}"#);
}

#[test]
fn a_quarantined_entity_is_shown_before_its_release_is_finalized() {
    let mut world = broken();
    assert_eq!(view(&mut world, 1, Caller::Anyone), Err(ShardFailure::Malformed));
    let contents = view(&mut world, 1, Caller::Operator).unwrap();
    assert_eq!(Lamp::decode(&contents.head), Ok(Lamp::default()));
    assert!(contents.quarantined_at.is_some());
}
