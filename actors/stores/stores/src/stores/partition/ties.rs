//! The order of long members of a sorted set that share their score and their first `NAME_BYTES_MAX` bytes.
//!
//! Their rows stand together, in the order of their digests. So each row is taken for a slot: the first slot stands for the
//! member that is first by its name, and so on. Ranks and counts work on slots, and need not know of ties.

use entity::transaction::Order;

use super::ordered::{NAME_AT, Row};
use super::rows::{Collection, NAME_BYTES_MAX, Raw};
use super::tx::Tx;

/// Where the digest of a long name begins in the key of a row.
const DIGEST_AT: usize = NAME_AT + NAME_BYTES_MAX;

/// The members that are tied with each other.
pub(super) struct Ties {
    /// The keys of their rows, in order.
    pub(super) slots: Vec<Raw>,
    /// Their rows, in the order of their names.
    pub(super) rows: Vec<Row>,
    names: Vec<Vec<u8>>,
}

impl Tx<'_> {
    /// The members that are tied with that of a key, which need not be there. None for a short name or an item of a list.
    pub(super) fn ties(&mut self, set: &Collection, key: &Raw) -> Option<Ties> {
        let shared = Raw(key.0.get(..DIGEST_AT).filter(|_| key.0.len() > DIGEST_AT)?.to_vec());
        let range = (shared.clone().with([0]), shared.prefixed().1);
        let rows: Vec<Row> = self.visible(set, range, Order::Up, set.count).collect();
        let slots = rows.iter().map(|it| it.0.clone()).collect();
        let mut members: Vec<_> = rows.into_iter().map(|it| (self.load(&it.1.name), it)).collect();
        members.sort_by(|one, other| one.0.cmp(&other.0));
        let (names, rows) = members.into_iter().unzip();
        Some(Ties { slots, rows, names })
    }

    /// Replaces each row by that of the member for which its slot stands.
    pub(super) fn untie(&mut self, set: &Collection, rows: &mut [Row]) {
        let mut last: Option<Ties> = None;
        for row in rows.iter_mut().filter(|it| it.0.0.len() > DIGEST_AT) {
            if last.as_ref().is_none_or(|it| it.slots.binary_search(&row.0).is_err()) {
                last = self.ties(set, &row.0);
            }
            let ties = last.as_ref().expect("its name is long");
            *row = ties.rows[ties.slots.binary_search(&row.0).expect("it is there")].clone();
        }
    }

    /// The bounds of a name among the members of one score: the slots of lower names are below the first key, and those of
    /// higher names begin at the second.
    pub(crate) fn slot(&mut self, set: &Collection, bits: u64, name: &[u8]) -> (Raw, Raw) {
        let key = set.score_key(bits, name);
        let Some(ties) = self.ties(set, &key).filter(|it| !it.slots.is_empty()) else {
            return (key.clone(), key.with([0]));
        };
        let bound = |lower: usize| {
            let behind_all = || ties.slots[lower - 1].clone().with([0]);
            ties.slots.get(lower).cloned().unwrap_or_else(behind_all)
        };
        (
            bound(ties.names.partition_point(|it| &it[..] < name)),
            bound(ties.names.partition_point(|it| &it[..] <= name)),
        )
    }
}
