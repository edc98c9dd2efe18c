//! Events reach subscribed entities once, and consumers from their own position.

use cluster::events::{
    CONSUMERS_MAX, ConsumerView, EVENTS_PAGE, EraseEvents, EventPage, ForgetConsumer,
    ListConsumers, PositionError, ReadEvents, StorePosition, event_log,
};
use entity::Offset;

use super::*;

const DAY: Duration = Duration::from_hours(24);

fn announce(world: &mut World, events: u64) -> Result<Result<(), AddError>, ShardFailure> {
    world.call(&name("a"), &Announce { events })
}

fn read(world: &mut World, after: u64) -> EventPage {
    let after = Some(after).filter(|it| *it > 0).map(Offset);
    world.ask(&ShardId(0), &ReadEvents { after }).unwrap().unwrap()
}

fn offsets(page: &EventPage) -> Vec<u64> {
    page.events.iter().map(|it| it.offset.0).collect()
}

fn consumer(world: &mut World) -> ConsumerView {
    world.ask(&ShardId(0), &ListConsumers {}).unwrap().unwrap().consumers.pop().unwrap()
}

fn store(world: &mut World, who: &str, position: u64) -> Result<(), PositionError> {
    let store = StorePosition { consumer: who.into(), position: Offset(position) };
    world.call(&ShardId(0), &store).unwrap()
}

#[test]
fn subscribed_entities_get_each_event_once() {
    let mut world = World::new(2);
    for _ in 0..3 {
        announce(&mut world, 2).unwrap().unwrap();
        (0..2).for_each(|shard| world.crash(shard));
        world.settle();
    }
    assert_eq!(count(&mut world, "listener"), 6);
    announce(&mut world, 3).unwrap().unwrap_err();
    world.settle();
    assert_eq!(count(&mut world, "listener"), 6, "a refused command publishes nothing");
}

#[test]
fn the_log_has_each_event_at_its_offset() {
    let mut world = World::new(1);
    announce(&mut world, 2).unwrap().unwrap();
    announce(&mut world, 1).unwrap().unwrap_err();
    world.fail_over(0);
    announce(&mut world, 2).unwrap().unwrap();
    let page = read(&mut world, 0);
    assert_eq!((offsets(&page), page.last, page.next), (vec![1, 2, 3, 4], Offset(4), None));
    let third = &page.events[2];
    assert_eq!(third.name, "test.announced");
    assert_eq!((&*third.from, &*third.body), ("test.tally a", r#"{"by":"a","n":0}"#));
    assert_eq!(offsets(&read(&mut world, 3)), [4]);
}

#[test]
fn pages_of_the_log_say_where_to_go_on() {
    let mut world = World::new(1);
    announce(&mut world, 150).unwrap().unwrap();
    let page = read(&mut world, 0);
    let next = page.next.unwrap();
    assert_eq!((page.events.len(), next.0), (EVENTS_PAGE, EVENTS_PAGE as u64));
    assert_eq!(read(&mut world, next.0).events.len(), 150 - EVENTS_PAGE);
}

#[test]
fn the_log_can_be_followed() {
    let mut world = World::new(1);
    world.shards[0].executor.input(ExecutorInput::Follow(event_log(ShardId(0))));
    announce(&mut world, 2).unwrap().unwrap();
    world.shards[0].memory.script([CommitFate::Rival]);
    announce(&mut world, 2).unwrap_err();
    let offsets: Vec<_> = world.published.iter().map(|it| it.offset.0).collect();
    assert_eq!(offsets, [1, 2], "what did not commit is not told");
}

#[test]
fn consumers_keep_their_positions() {
    let mut world = World::new(1);
    announce(&mut world, 4).unwrap().unwrap();
    assert_eq!(store(&mut world, "search", 3), Ok(()));
    assert_eq!(store(&mut world, "search", 2), Ok(()), "a late repeat");
    world.fail_over(0);
    let expected =
        ConsumerView { name: "search".into(), position: Offset(3), lag: 1, is_behind: false };
    assert_eq!(consumer(&mut world), expected);
    assert_eq!(store(&mut world, "search", 5), Err(PositionError::Future));
    assert_eq!(store(&mut world, "", 1), Err(PositionError::Name));
    for n in 1..CONSUMERS_MAX {
        assert_eq!(store(&mut world, &format!("c{n}"), 1), Ok(()));
    }
    assert_eq!(store(&mut world, "more", 1), Err(PositionError::Full));
    world.call(&ShardId(0), &ForgetConsumer { consumer: "search".into() }).unwrap().unwrap();
    assert_eq!(store(&mut world, "more", 1), Ok(()));
}

#[test]
fn consumers_learn_that_old_events_are_gone() {
    let mut world = World::new(1);
    announce(&mut world, 2_000).unwrap().unwrap();
    assert_eq!(store(&mut world, "search", 10), Ok(()));
    world.pass(8 * DAY);
    for _ in 0..40 {
        announce(&mut world, 2).unwrap().unwrap();
        world.fail_over(0);
    }
    assert!(consumer(&mut world).is_behind);
    let page = read(&mut world, 10);
    let first = page.events[0].offset.0;
    assert!(first > 1_000, "begins with {first}");
    assert_eq!(page.last, Offset(2_080), "offsets go on");
}

#[test]
fn an_erased_event_keeps_its_offset_and_consumers_their_position() {
    let mut world = World::new(1);
    announce(&mut world, 2).unwrap().unwrap();
    store(&mut world, "archive", 1).unwrap();
    let (mut expected, before) = (read(&mut world, 0), consumer(&mut world));
    let erased = &mut expected.events[1];
    let events = [0, 2, 3].map(|it| (Offset(it), erased.at)).to_vec();
    world.call(&ShardId(0), &EraseEvents { events }).unwrap().unwrap();
    world.fail_over(0);
    [erased.name, erased.from, erased.body] = ["events.erased", "", "{}"].map(str::to_owned);
    assert_eq!((read(&mut world, 0), consumer(&mut world)), (expected, before));
}
