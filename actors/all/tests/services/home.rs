//! Pages of the home feed: they match the follows and posts, whichever messages the feed has received.

use std::collections::BTreeSet;

use actors::feeds::api::{Feed, FeedId, ITEMS_MAX, MeasureGaps};
use actors::posts::api::PostId;
use entity::{EntityAddress, Key, Kind};
use serde_json::json;

use crate::feeds::{
    CROWD, SEEDS, add_followers, delete, follow, home, publish, read_all, unfollow,
};
use crate::users::{user, world};
use crate::world::World;

/// Tables of a feed that releases before gaps did not write: arrivals, gaps, their ends, what has been taken in.
const LATER_TABLES: [u8; 4] = [4, 5, 6, 7];

/// The follows and posts so far. User 1 reads, and the others publish.
#[derive(Default)]
struct FeedModel {
    followed: BTreeSet<u128>,
    posts: BTreeSet<(PostId, u128)>,
}

impl FeedModel {
    /// Follows, unfollows, publishes or deletes at random.
    fn random_step(&mut self, world: &mut World, authors: u128) {
        let author = 2 + world.below(usize::try_from(authors).expect("a few")) as u128;
        match world.below(8) {
            0 | 1 => {
                follow(world, 1, author);
                self.followed.insert(author);
            }
            2 => {
                unfollow(world, 1, author);
                self.followed.remove(&author);
            }
            3 if !self.posts.is_empty() => {
                let chosen = world.below(self.posts.len());
                let (post, author) = *self.posts.iter().nth(chosen).expect("below their number");
                delete(world, author, post);
                self.posts.remove(&(post, author));
            }
            4 => {
                self.posts.insert((publish(world, 1), 1));
            }
            _ => {
                self.posts.insert((publish(world, author), author));
            }
        }
    }

    /// All that the pages show, newest first.
    fn home(&self) -> Vec<PostId> {
        let shown = self.posts.iter().filter(|(_, it)| *it == 1 || self.followed.contains(it));
        shown.rev().map(|(post, _)| *post).collect()
    }
}

/// A feed as an earlier release has left it.
fn age(world: &mut World, reader: u128) {
    let feed = EntityAddress { kind: Feed::TAG, key: FeedId(user(reader)).to_bytes() };
    world.remove_rows(&feed, &LATER_TABLES);
}

#[test]
fn pages_show_what_follows_from_the_facts() {
    for seed in 0..SEEDS / 5 {
        let mut world = world(seed, 1..7);
        add_followers(&mut world, 6, CROWD);
        let mut model = FeedModel::default();
        for _ in 0..4 {
            for _ in 0..40 {
                model.random_step(&mut world, 5);
                for _ in 0..world.below(4) {
                    world.deliver();
                }
                if world.below(10) == 0 {
                    home(&mut world, 1, &json!({})).expect("a page");
                }
            }
            world.settle();
            let limit = 1 + world.below(20);
            assert_eq!(read_all(&mut world, 1, limit, |_| {}), model.home(), "seed {seed}");
        }
        assert_eq!(world.dead_letters, 0, "seed {seed}");
    }
}

#[test]
fn posts_of_constant_authors_have_no_gap_while_others_come_and_go() {
    for seed in 0..SEEDS {
        // The authors 2 and 3 are followed throughout, 4 to 6 now and then.
        let mut world = world(seed, 1..7);
        let mut expected = BTreeSet::new();
        for step in 0..30 {
            expected.extend((step % 5 < 2).then(|| publish(&mut world, 2 + step % 5)));
            publish(&mut world, 4 + step % 3);
            if step == 10 {
                for author in [2, 3] {
                    follow(&mut world, 1, author);
                }
            }
        }
        world.settle();
        let found = read_all(&mut world, 1, 3, |world| {
            let author = 4 + world.below(3) as u128;
            match world.below(3) {
                0 => follow(world, 1, author),
                1 => unfollow(world, 1, author),
                _ => world.settle(),
            }
            let author = 2 + world.below(5) as u128;
            publish(world, author);
        });
        assert!(found.windows(2).all(|it| it[0] > it[1]), "seed {seed}: {found:?}");
        let missing: Vec<_> = expected.iter().filter(|it| !found.contains(it)).collect();
        assert!(missing.is_empty(), "seed {seed}: {missing:?} of {expected:?}");
    }
}

#[test]
fn a_noisy_author_who_is_unfollowed_leaves_the_posts_of_others() {
    let mut world = world(0, 1..4);
    follow(&mut world, 1, 2);
    follow(&mut world, 1, 3);
    world.settle();
    let kept = [publish(&mut world, 1), publish(&mut world, 2)];
    for _ in 0..ITEMS_MAX + 100 {
        publish(&mut world, 3);
    }
    world.settle();
    assert_eq!(read_all(&mut world, 1, 100, |_| {}).len() as u64, ITEMS_MAX + 102);
    unfollow(&mut world, 1, 3);
    world.settle();
    assert_eq!(read_all(&mut world, 1, 100, |_| {}), [kept[1], kept[0]]);
}

#[test]
fn a_post_that_arrives_late_has_its_place() {
    let mut world = world(0, 1..4);
    for author in [2, 3] {
        follow(&mut world, 1, author);
    }
    world.settle();
    home(&mut world, 1, &json!({})).expect("a page");
    world.settle();
    let mut expected: Vec<_> = (0..200).map(|_| publish(&mut world, 3)).collect();
    world.hold(&user(3).to_bytes());
    // The newest post is the first one to arrive.
    expected.push(publish(&mut world, 2));
    world.settle();
    world.release();
    world.settle();
    expected.reverse();
    assert_eq!(read_all(&mut world, 1, 20, |_| {}), expected);
}

#[test]
fn what_was_shown_right_after_a_follow_stays() {
    for seed in 0..SEEDS {
        let mut world = world(seed, 1..3);
        follow(&mut world, 1, 2);
        let mut shown = Vec::new();
        for _ in 0..60 {
            match world.below(6) {
                0 => _ = publish(&mut world, 2),
                1 => world.call(&FeedId(user(1)), &MeasureGaps {}).expect("it never refuses"),
                _ => _ = world.deliver(),
            }
            let page = read_all(&mut world, 1, 100, |_| ());
            let stays = shown.iter().all(|it| page.contains(it));
            assert!(stays, "seed {seed}: {page:?} after {shown:?}");
            shown = page;
        }
    }
}

#[test]
fn a_feed_of_an_earlier_release_becomes_whole() {
    for seed in 0..SEEDS / 4 {
        let mut world = world(seed, 1..7);
        let mut model = FeedModel::default();
        for _ in 0..150 {
            model.random_step(&mut world, 5);
        }
        world.settle();
        age(&mut world, 1);
        assert_eq!(read_all(&mut world, 1, 7, |_| {}), model.home(), "seed {seed}");
        for _ in 0..50 {
            model.random_step(&mut world, 5);
            world.deliver();
        }
        world.settle();
        assert_eq!(read_all(&mut world, 1, 7, |_| {}), model.home(), "seed {seed}");
    }
}

/// Query steps and queries for the first page and for all pages.
fn query_counts(world: &mut World) -> [(usize, usize); 2] {
    world.asked = (0, 0);
    home(world, 1, &json!({ "limit": 20 })).expect("a page");
    let first = std::mem::take(&mut world.asked);
    read_all(world, 1, 20, |_| {});
    [first, world.asked]
}

#[test]
fn a_page_asks_few_authors() {
    const AUTHORS: u128 = 1_500;
    let mut world = world(0, 1..AUTHORS + 2);
    let authors = 2..AUTHORS + 2;
    for author in authors.clone() {
        publish(&mut world, author);
        follow(&mut world, 1, author);
        world.settle();
    }
    // The feed knows nothing of the authors yet, so all are queried, in two lists.
    assert_eq!(query_counts(&mut world)[0], (5, 1_543));
    world.settle();
    // Then only the authors with a post for the page, even if no author has published since the follow.
    assert_eq!(query_counts(&mut world)[0], (3, 62));
    for author in authors.take(30) {
        publish(&mut world, author);
        world.settle();
    }
    // The texts and names of 20 posts, when the stream has them.
    assert_eq!(query_counts(&mut world)[0], (2, 41));
}
