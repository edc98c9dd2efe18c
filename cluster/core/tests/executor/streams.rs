//! Streams are read whole and pushed after commit, and changes are reported.

use cluster::slots::Shards;
use cluster::stream::{
    ChangeMark, POSITIONS_MAX, Positions, ReadStream, StreamLengths, StreamPage,
};
use entity::{Offset, Query};

use super::*;
use crate::rig::kinds::Sheet;

fn log_of(who: &str) -> StreamId {
    let entity = EntityAddress { kind: Tally::TAG, key: name(who).to_bytes() };
    StreamId { entity, stream: 2 }
}

#[test]
fn a_stream_has_contiguous_offsets_and_forgets_the_oldest() {
    let mut world = World::new(1);
    for n in 1..=25 {
        if n == 20 {
            world.shards[0].executor.input(ExecutorInput::Follow(log_of("a")));
        }
        world.call(&name("a"), &Add { n: 2 * n }).unwrap().unwrap();
        world.fail_over(0);
        if n >= 20 {
            world.shards[0].executor.input(ExecutorInput::Follow(log_of("a")));
        }
    }
    let log = world.ask(&name("a"), &LogOf).unwrap().unwrap().0;
    assert_eq!(log, (16..=25).map(|n| (n, 2 * n)).collect::<Vec<_>>());
    let offsets: Vec<_> = world.published.iter().map(|it| it.offset.0).collect();
    assert_eq!(offsets, (20..=25).collect::<Vec<_>>(), "followers get what is new");
}

#[test]
fn a_stream_can_be_emptied_and_its_offsets_go_on() {
    let mut world = World::new(1);
    for n in 1..=5 {
        world.call(&name("a"), &Add { n: 2 * n }).unwrap().unwrap();
    }
    let forgotten = [3, 3, 3].map(|most| world.call(&name("a"), &ForgetLog { most }).unwrap());
    assert_eq!(forgotten, [Ok(3), Ok(2), Ok(0)]);
    assert_eq!(
        (read(&mut world, 1, 10).last, offsets(&read(&mut world, 1, 10))),
        (Offset(5), vec![])
    );
    world.call(&name("a"), &Add { n: 2 }).unwrap().unwrap();
    assert_eq!(offsets(&read(&mut world, 1, 10)), [6]);
}

#[test]
fn uncommitted_items_are_not_published() {
    let mut world = World::new(1);
    world.shards[0].executor.input(ExecutorInput::Follow(log_of("a")));
    world.shards[0].memory.script([CommitFate::Commit, CommitFate::Rival]);
    world.call(&name("a"), &Add { n: 2 }).unwrap().unwrap();
    world.call(&name("a"), &Add { n: 4 }).unwrap_err();
    assert_eq!(world.published.len(), 1);
}

fn read(world: &mut World, from: u64, limit: u16) -> StreamPage {
    let read = ReadStream { of: log_of("a"), from: Offset(from), limit };
    world.ask(&ShardId(0), &read).unwrap().unwrap()
}

fn offsets(page: &StreamPage) -> Vec<u64> {
    page.items.iter().map(|(offset, _)| offset.0).collect()
}

#[test]
fn nodes_read_streams_by_position() {
    for reads in [ReadBehavior::Warm, ReadBehavior::Cold] {
        let mut world = World::new(1);
        world.shards[0].memory.reads = reads;
        assert_eq!(read(&mut world, 1, 10), StreamPage::default());
        for n in 1..=25 {
            world.call(&name("a"), &Add { n: 2 * n }).unwrap().unwrap();
        }
        assert_eq!(offsets(&read(&mut world, 20, 3)), [20, 21, 22]);
        assert_eq!(offsets(&read(&mut world, 24, 10)), [24, 25]);
        assert_eq!(offsets(&read(&mut world, 26, 10)), [0; 0]);
        let page = read(&mut world, 1, 2);
        assert_eq!((page.last, offsets(&page)), (Offset(25), vec![16, 17]), "older ones are gone");
        let lasts = world.ask(&ShardId(0), &Positions { streams: vec![log_of("b"), log_of("a")] });
        assert_eq!(lasts, Ok(Ok(StreamLengths { lasts: vec![Offset(0), Offset(25)] })));
    }
}

#[test]
fn too_many_positions_are_refused() {
    let mut world = World::new(1);
    let most = Positions { streams: vec![log_of("a"); POSITIONS_MAX] };
    assert!(world.ask(&ShardId(0), &most).is_ok());
    let more = Positions { streams: vec![log_of("a"); POSITIONS_MAX + 1] };
    assert_eq!(world.ask(&ShardId(0), &more), Err(ShardFailure::Malformed));
}

#[test]
fn positions_show_what_was_published_before() {
    let mut world = World::new(1);
    world.shards[0].executor.input(ExecutorInput::Follow(log_of("a")));
    world.shards[0].memory.script([CommitFate::Delay(3)]);
    world.start(&name("a"), &Add { n: 2 });
    world.step();
    let positions = Positions { streams: vec![log_of("a")] };
    let asked = request::<Shards, _>(&ShardId(0), Positions::TAG, &positions, RequestKind::Query);
    let ticket = world.send(asked);
    while !world.answers.contains_key(&ticket) {
        assert!(world.published.is_empty(), "published, and the answer comes later");
        world.step();
        world.shards[0].memory.advance();
    }
    assert_eq!(world.published.len(), 1);
}

#[test]
fn changes_are_reported_after_commit() {
    let mut world = World::new(1);
    let mark = ChangeMark::of(&log_of("a").entity);
    world.call(&name("a"), &Add { n: 2 }).unwrap().unwrap();
    assert_eq!(world.changed, [], "nobody wants to know");
    world.shards[0].executor.input(ExecutorInput::ReportChanges(true));
    world.call(&name("a"), &Add { n: 2 }).unwrap().unwrap();
    assert_eq!(world.changed, [mark]);
    look(&mut world, "a");
    world.call(&name("a"), &Add { n: 101 }).unwrap().unwrap_err();
    world.shards[0].memory.script([CommitFate::Rival]);
    world.call(&name("a"), &Add { n: 2 }).unwrap_err();
    assert_eq!(world.changed, [mark], "a question, a refusal and what was lost are no changes");
}

#[test]
fn changes_of_ephemeral_entities_are_reported_at_once() {
    let mut world = World::new(1);
    world.shards[0].executor.input(ExecutorInput::ReportChanges(true));
    world.call(&name("a"), &Remember { n: 7 }).unwrap().unwrap();
    assert_eq!(world.changed.len(), 1);
}

#[test]
fn an_ephemeral_entity_publishes_without_a_record() {
    let mut world = World::new(1);
    world.shards[0].memory.keep_history();
    let entity = EntityAddress { kind: Sheet::TAG, key: name("a").to_bytes() };
    world.shards[0].executor.input(ExecutorInput::Follow(StreamId { entity, stream: 2 }));
    world.call(&name("a"), &Remember { n: 7 }).unwrap().unwrap();
    assert_eq!(world.published.iter().map(|it| it.offset).collect::<Vec<_>>(), [Offset::NONE]);
    assert_eq!(world.shards[0].memory.take_history(), []);
}
