//! The test entity: a sum, with any amount of filler bytes.
#![expect(unnameable_types, reason = "requests are public, so their actors are too")]

use entity::builtin::prelude::*;

#[data]
#[derive(Default)]
pub struct Tally {
    sum: u64,
    rows: u64,
}

tables! {
    /// The filler bytes of additions, by their number.
    1: pub Fillers "fillers": u64 => Filler;
}

/// Filler bytes of one addition.
#[data]
pub struct Filler {
    bytes: Vec<u8>,
}

#[actor("test.tally", key = u64, id = 60_500, tables(Fillers))]
impl Tally {
    /// Adds `n`, and keeps the filler.
    #[command(1)]
    fn add(&mut self, cx: &mut Context, n: u64, filler: Vec<u8>) -> u64 {
        self.sum += n;
        if !filler.is_empty() {
            self.rows += 1;
            cx.put::<Fillers>(&self.rows, &Filler { bytes: filler });
        }
        self.sum
    }

    #[command(2, frees_space)]
    fn clear(&mut self, cx: &mut Context) {
        for (row, _) in cx.scan_all::<Fillers>(1_000) {
            cx.remove::<Fillers>(&row);
        }
    }

    #[query(1)]
    fn look(&self) -> u64 {
        self.sum
    }
}
