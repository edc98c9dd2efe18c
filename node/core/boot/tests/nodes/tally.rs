//! The test entity: a sum, with any amount of filler bytes.

use entity::registry::Rows;
use entity::{Answer, Context, Entity, Handle, Never, Table, contract, data};

contract! {
    /// The family of tallies.
    pub(crate) Tallies(u64) "test.tally" = 60_500 {
        commands {
            1: Add -> u64,
            #[frees_space]
            2: Clear -> (),
        }
        queries {
            1: Look -> u64,
        }
    }
}

/// A sum.
#[data]
#[derive(Default)]
pub(crate) struct Tally {
    sum: u64,
    rows: u64,
}

impl Entity for Tally {
    type Kind = Tallies;
    type Tables = (Rows<Fillers>,);
}

/// The filler bytes of additions, by their number.
pub(crate) enum Fillers {}

impl Table for Fillers {
    const NAME: &'static str = "fillers";
    const TAG: u8 = 1;
    type Key = u64;
    type Row = Filler;
}

/// What came with an addition.
#[data]
pub(crate) struct Filler {
    bytes: Vec<u8>,
}

/// Adds `n`, and keeps the filler.
#[data]
pub(crate) struct Add {
    pub(crate) n: u64,
    pub(crate) filler: Vec<u8>,
}

impl Handle<Add> for Tally {
    fn handle(&mut self, add: Add, cx: &mut Context<'_, Self>) -> Result<u64, Never> {
        self.sum += add.n;
        if !add.filler.is_empty() {
            self.rows += 1;
            cx.put::<Fillers>(&self.rows, &Filler { bytes: add.filler });
        }
        Ok(self.sum)
    }
}

/// Throws the fillers away.
#[data]
pub(crate) struct Clear {}

impl Handle<Clear> for Tally {
    fn handle(&mut self, _: Clear, cx: &mut Context<'_, Self>) -> Result<(), Never> {
        for (row, _) in cx.scan_all::<Fillers>(1_000) {
            cx.remove::<Fillers>(&row);
        }
        Ok(())
    }
}

/// Asks for the sum.
#[data]
pub(crate) struct Look {}

impl Answer<Look> for Tally {
    fn answer(&self, _: Look, _: &Context<'_, Self>) -> Result<u64, Never> {
        Ok(self.sum)
    }
}
