//! An entity whose commands rewrite all of its rows.

use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, contract, data};

use super::kinds::{Added, Name};

contract! {
    /// The kind of shelves. Those with a `v` in their name are volatile.
    pub(crate) Shelves(Name) "test.shelf" = 90 {
        commands {
            1: Refill -> u64,
            2: Relay -> (),
        }
        queries {
            1: Audit -> u64,
        }
    }
}

/// It has `count` rows from the key `version` on, each with that value.
#[data]
#[derive(Default)]
pub(crate) struct Shelf {
    version: u64,
    count: u64,
}

impl Entity for Shelf {
    type Kind = Shelves;
    type Tables = (Rows<Added>,);

    fn is_volatile(key: &[u8]) -> bool {
        key.contains(&b'v')
    }
}

/// Replaces all rows with so many, and replies the new version.
#[data]
pub(crate) struct Refill(pub(crate) u64);

impl Handle<Refill> for Shelf {
    fn handle(&mut self, Refill(count): Refill, cx: &mut Context<'_, Self>) -> Result<u64, Never> {
        cx.allow_bulk();
        (self.version..self.version + self.count).for_each(|it| cx.remove::<Added>(&it));
        *self = Self { version: self.version + 1, count };
        (self.version..self.version + count).for_each(|it| cx.put::<Added>(&it, &self.version));
        Ok(self.version)
    }
}

/// Sends a [`Refill`] to a shelf.
#[data]
pub(crate) struct Relay(pub(crate) Name, pub(crate) Refill);

impl Handle<Relay> for Shelf {
    fn handle(&mut self, relay: Relay, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        cx.send(&relay.0, &relay.1);
        Ok(())
    }
}

/// Asks for the version, and panics unless the first thousand rows are of it.
#[data]
pub(crate) struct Audit;

impl Answer<Audit> for Shelf {
    fn answer(&self, Audit: Audit, view: &Context<'_, Self>) -> Result<u64, Never> {
        let expected = (0..self.count.min(1_000)).map(|it| (self.version + it, self.version));
        assert!(expected.eq(view.scan_all::<Added>(1_000)), "the rows are not those of the head");
        Ok(self.version)
    }
}
