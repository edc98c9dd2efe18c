//! A split loses no write and no stored reply, and keeps messages in order.

use cluster::operator::TrackMessages;
use cluster::slots::SlotDirectory;

use super::*;

const PARENT: ShardId = ShardId(0);
const OTHER: ShardId = ShardId(1);
const CHILD: ShardId = ShardId(2);

#[test]
fn a_write_during_the_copy_reaches_the_child() {
    assert_kills(Mutant::SplitMissesWrites, || {
        let (mut world, moved) = (World::new(2), moved());
        world.call(&moved, &Add { n: 2 }).unwrap().unwrap();
        world.broken_link = Some((PARENT, CHILD));
        world.begin_split(PARENT);
        world.call(&moved, &Add { n: 4 }).unwrap().unwrap();
        world.broken_link = None;
        world.end_split(PARENT);
        assert_eq!(count(&mut world, &moved.0), 6);
    });
}

#[test]
fn the_child_recognises_a_repeat() {
    assert_kills(Mutant::SplitLeavesReplies, || {
        let (mut world, moved) = (World::new(2), moved());
        let id = world.next_id();
        let first = world.call_as(&moved.0, &Add { n: 2 }, id.clone());
        world.begin_split(PARENT);
        world.end_split(PARENT);
        assert_eq!(world.call_as(&moved.0, &Add { n: 2 }, id), first);
    });
}

#[test]
fn messages_to_and_from_a_moved_entity_stay_in_order() {
    let (moved, far) = (moved(), name(&World::new(2).name_in(OTHER.0, 0)));
    for (mutant, link, from, to) in [
        (Mutant::ForwardedOvertaken, (OTHER, PARENT), &far, &moved),
        (Mutant::MovedSenderOvertakes, (PARENT, OTHER), &moved, &far),
    ] {
        assert_kills(mutant, || {
            let forward = |n| Forward { others: vec![to.clone()], n, wants_refusal: false };
            let mut world = World::new(2);
            world.broken_link = Some(link);
            world.call(from, &forward(2)).unwrap().unwrap();
            world.begin_split(PARENT);
            world.end_split(PARENT);
            world.call(from, &forward(4)).unwrap().unwrap();
            world.broken_link = None;
            world.pass(Duration::from_secs(1));
            assert_eq!(world.ask(to, &LogOf).unwrap().unwrap().0, [(1, 2), (2, 4)]);
        });
    }
}

#[test]
fn a_message_is_tracked_until_it_is_handled_also_if_it_is_forwarded() {
    let (mut world, moved) = (World::new(2), moved());
    let far = name(&world.name_in(OTHER.0, 0));
    let track = |world: &mut World, shard| {
        let query = TrackMessages { key: moved.to_bytes(), previous: None };
        let tracked = world.ask(&shard, &query).unwrap().unwrap();
        (tracked.is_done(), tracked.next)
    };
    world.broken_link = Some((OTHER, PARENT));
    let forward = Forward { others: vec![moved.clone()], n: 2, wants_refusal: false };
    world.call(&far, &forward).unwrap().unwrap();
    world.pass(Duration::from_secs(5));
    assert_eq!(track(&mut world, OTHER), (false, Some(PARENT)));

    world.begin_split(PARENT);
    world.end_split(PARENT);
    world.broken_link = Some((PARENT, CHILD));
    world.pass(Duration::from_secs(5));
    assert_eq!(track(&mut world, PARENT), (false, Some(CHILD)));
    assert_eq!(count(&mut world, &moved.0), 0);

    world.broken_link = None;
    world.pass(Duration::from_secs(1));
    let all = [OTHER, PARENT, CHILD].map(|it| track(&mut world, it));
    assert_eq!(all, [(true, Some(PARENT)), (true, Some(CHILD)), (true, None)]);
    assert_eq!(count(&mut world, &moved.0), 2);
}

/// An entity that the split moves to the child.
pub(crate) fn moved() -> Name {
    let directory = SlotDirectory::after(2, &[PARENT]).unwrap();
    let mut names = (0..1_000).map(|it| name(&it.to_string()));
    names.find(|it| directory.shard_of(&it.to_bytes()) == CHILD).unwrap()
}
