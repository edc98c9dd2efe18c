//! An entity whose commands rewrite all of its rows.

use entity::builtin::prelude::*;

use super::kinds::{Added, Name};

/// It has `count` rows from the key `version` on, each with that value.
#[data]
#[derive(Default)]
pub(crate) struct Shelf {
    version: u64,
    count: u64,
}

/// Replaces all rows with this many, and replies with the new version.
#[data]
pub(crate) struct Refill(pub(crate) u64);

#[actor("test.shelf", key = Name, id = 90, tables(Added), volatile = is_volatile)]
impl Shelf {
    #[command(1)]
    fn refill(&mut self, Refill(count): Refill, cx: &mut Context) -> u64 {
        cx.allow_bulk();
        (self.version..self.version + self.count).for_each(|it| cx.remove::<Added>(&it));
        *self = Self { version: self.version + 1, count };
        (self.version..self.version + count).for_each(|it| cx.put::<Added>(&it, &self.version));
        self.version
    }

    #[command(2)]
    fn relay(&mut self, relay: Relay, cx: &mut Context) {
        cx.send(&relay.0, &relay.1);
    }

    #[query(1)]
    fn audit(&self, Audit: Audit, cx: &Context) -> u64 {
        let expected = (0..self.count.min(1_000)).map(|it| (self.version + it, self.version));
        assert!(expected.eq(cx.scan_all::<Added>(1_000)), "the rows are not those of the head");
        self.version
    }
}

fn is_volatile(key: &[u8]) -> bool {
    key.contains(&b'v')
}

/// Sends a [`Refill`] to a shelf.
#[data]
pub(crate) struct Relay(pub(crate) Name, pub(crate) Refill);

/// Reads the version, and panics unless the first thousand rows have it.
#[data]
pub(crate) struct Audit;
