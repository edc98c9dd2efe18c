//! Unit tests of the service `blocks`.

use base::accounts::api::UserId;
use entity::{Answer, Handle, Id};
use probe::{Mutant, assert_kills};
use social::blocks::api::{Block, Blocker, BlockerId, FindHidden, Mute, NoteBlocked};

use crate::units::lone::SingleEntity;

#[test]
fn hidden_users_are_the_same_whether_tables_are_scanned_or_not() {
    let user = |number: u128| UserId(Id(number));
    // Tables that are empty, shorter than the query, and longer.
    for (last, asked_count) in [(0, 20), (12, 20), (12, 6), (200, 20)] {
        let key = BlockerId(user(1_000));
        let mut blocker = SingleEntity::new(social::blocks::service(), &key, Blocker::default());
        let reasons = |it: u128| [2, 3, 5].map(|step| it <= last && it.is_multiple_of(step));
        for number in 1..=last {
            let (other, [is_blocked, is_blocking, is_muted]) = (user(number), reasons(number));
            if is_blocked {
                blocker.turn(|it, cx| it.handle(Block { user: other }, cx)).unwrap();
            }
            if is_blocking {
                blocker.turn(|it, cx| it.handle(NoteBlocked { by: other }, cx)).unwrap();
            }
            if is_muted {
                blocker.turn(|it, cx| it.handle(Mute { user: other }, cx)).unwrap();
            }
        }

        let asked = || (1..=asked_count).rev().map(|it: u128| 7 * it + 1).chain([2, 3, 5]);
        let query = FindHidden { users: asked().map(user).collect() };
        let found = blocker.turn(|it, cx| it.answer(query, cx)).unwrap().users.into_iter();
        let found = found.map(|it| (it.user, [it.is_blocked, it.is_blocking, it.is_muted]));
        let expected = asked().map(|it| (user(it), reasons(it))).filter(|it| it.1.contains(&true));
        assert_eq!(found.collect::<Vec<_>>(), expected.collect::<Vec<_>>(), "{last} {asked_count}");
    }
}

#[test]
fn mutants_are_killed() {
    assert_kills(
        Mutant::PartialBlockScanTrusted,
        hidden_users_are_the_same_whether_tables_are_scanned_or_not,
    );
}
